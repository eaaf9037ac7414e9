using System.ComponentModel;

namespace RaftKv;

/// <summary>Tells one write of a remote caller from all others: see <see cref="KeyValueStore.WriteOnceAsync"/>.</summary>
/// <param name="Session">What <see cref="KeyValueStore.OpenWriteSessionAsync"/> returned.</param>
/// <param name="Slot">The write's place among those of the session that are under way, from 0 to 131,070. Few places cost the least.</param>
/// <param name="Sequence">How many writes have had that place, this one included.</param>
[EditorBrowsable(EditorBrowsableState.Advanced)]
public readonly record struct WriteId(long Session, int Slot, long Sequence);
