namespace RaftKv;

/// <summary>A session that the store has opened for a client. It gives each write in flight a slot of its own.</summary>
internal sealed class ClientSession(long id, int slotsMax)
{
    private readonly Lock _lock = new();

    // How many writes each slot has had. The slot released last is reused first, so that few writers need few slots.
    private readonly List<long> _sequences = [];
    private readonly Stack<int> _free = new();
    private volatile bool _isEvicted;

    /// <summary>Whether a server has reported that it no longer knows the session.</summary>
    public bool IsEvicted { get => _isEvicted; set => _isEvicted = value; }

    /// <summary>Takes a slot; null when all are in use.</summary>
    public WriteId? Take()
    {
        lock (_lock)
        {
            if (!_free.TryPop(out int slot))
            {
                if (_sequences.Count == slotsMax)
                    return null;
                slot = _sequences.Count;
                _sequences.Add(0);
            }
            return new WriteId(id, slot, ++_sequences[slot]);
        }
    }

    /// <summary>The write has ended for its caller. If it is still in flight, it is applied before the next write of its slot, or never.</summary>
    public void Release(int slot)
    {
        lock (_lock)
            _free.Push(slot);
    }
}
