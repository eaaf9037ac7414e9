namespace RaftKv;

/// <summary>A write session that the store has opened for a client. It assigns a separate slot to each write in flight.</summary>
internal sealed class ClientWriteSession(long id, int slotsMax)
{
    private readonly Lock _lock = new();

    // The last sequence number of each slot. The most recently freed slot is reused first, so that few writers need few slots.
    private readonly List<long> _sequencesBySlot = [];
    private readonly Stack<int> _freeSlots = new();
    private volatile bool _isEvicted;

    /// <summary>Whether a server has reported that it no longer knows the session.</summary>
    public bool IsEvicted { get => _isEvicted; set => _isEvicted = value; }

    /// <summary>Assigns a slot and a sequence number to a write. Returns null if all slots are in use.</summary>
    public WriteId? TryAcquireSlot()
    {
        lock (_lock)
        {
            if (!_freeSlots.TryPop(out int slot))
            {
                if (_sequencesBySlot.Count == slotsMax)
                    return null;
                slot = _sequencesBySlot.Count;
                _sequencesBySlot.Add(0);
            }
            return new WriteId(id, slot, ++_sequencesBySlot[slot]);
        }
    }

    /// <summary>Frees a write's slot. If the write is still in flight, it is applied before the slot's next write or not at all.</summary>
    public void ReleaseSlot(int slot)
    {
        lock (_lock)
            _freeSlots.Push(slot);
    }
}
