using System.ComponentModel;

namespace RaftKv;

/// <summary>The unique ID of a remote client's write. See <see cref="KeyValueStore.WriteOnceAsync"/>.</summary>
/// <param name="Session">The session ID from <see cref="KeyValueStore.OpenWriteSessionAsync"/>.</param>
/// <param name="Slot">
/// A number from 0 to 131,070 that no other write in flight in the session uses. Reuse slots, because each one takes space.
/// </param>
/// <param name="Sequence">The number of writes that have used the slot, including this one.</param>
[EditorBrowsable(EditorBrowsableState.Advanced)]
public readonly record struct WriteId(long Session, int Slot, long Sequence);
