using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Writing;

/// <summary>A session that the store has opened for this client: gives each write that is under way a place of its own.</summary>
internal sealed class ClientSession(long id)
{
    private readonly Lock _lock = new();

    // How many writes each place has had. Those given back last are taken first, so that few writers need few places.
    private readonly List<long> _sequences = [];
    private readonly Stack<int> _free = new();

    /// <summary>Gives a write its place; false when all are taken.</summary>
    public bool TryPlace(SessionWrite write)
    {
        lock (_lock)
        {
            if (!_free.TryPop(out int slot))
            {
                if (_sequences.Count == SessionWrites.SlotsMax)
                    return false;
                slot = _sequences.Count;
                _sequences.Add(0);
            }
            (write.Session, write.Slot, write.Sequence) = (id, slot, ++_sequences[slot]);
            return true;
        }
    }

    /// <summary>The write has ended for its caller. If it is still on its way it is applied before the next one in its place, or never.</summary>
    public void Release(SessionWrite write)
    {
        lock (_lock)
            _free.Push(write.Slot);
    }
}
