using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>The write session of this store instance. It assigns a separate slot to each write in flight.</summary>
/// <param name="draw">Generates a random session ID.</param>
/// <remarks>
/// Only one write of a session may create it (<see cref="SessionStamp.IsNew"/>). If a second one could, it would create the session again
/// after an eviction, without its record of earlier writes, and a retry of one of those would be applied twice.
/// </remarks>
internal sealed class WriteSession(Func<long> draw)
{
    private readonly Lock _lock = new();

    // The last sequence number of each slot. The most recently freed slot is reused first, so that few writers need few slots.
    private readonly List<long> _sequences = [];
    private readonly Stack<int> _free = new();
    private long _id = draw() | 1;
    private State _state;

    private enum State : byte
    {
        Unused,
        Creating,
        Created,
    }

    /// <summary>Assigns a slot and a sequence number to a write. Returns null if all slots are in use.</summary>
    public SessionStamp? Take()
    {
        lock (_lock)
        {
            if (!_free.TryPop(out int slot))
            {
                if (_sequences.Count == SessionStamp.SlotsMax)
                    return null;
                slot = _sequences.Count;
                _sequences.Add(0);
            }
            bool creates = _state == State.Unused;
            if (creates)
                _state = State.Creating;
            return new SessionStamp(_id, slot, ++_sequences[slot], creates);
        }
    }

    /// <summary>Frees a write's slot for reuse. This is safe while the write is in flight: it is never applied after the slot's next write.</summary>
    /// <param name="stamp">The write's stamp.</param>
    /// <param name="wasAnswered">Whether the state machine returned a result for the write.</param>
    public void Return(in SessionStamp stamp, bool wasAnswered)
    {
        lock (_lock)
        {
            _free.Push(stamp.Slot);
            if (stamp.IsNew && stamp.Session == _id)
                (_id, _state) = wasAnswered ? (_id, State.Created) : (draw() | 1, State.Unused);
        }
    }

    /// <summary>Starts a new session after the state machine reported the given one as unknown. Does nothing if it was already replaced.</summary>
    /// <returns>False if the session is unknown only because the write that creates it is still in flight.</returns>
    public bool Renew(long unknown)
    {
        lock (_lock)
        {
            if (_id != unknown)
                return true;
            if (_state == State.Creating)
                return false;
            (_id, _state) = (draw() | 1, State.Unused);
            return true;
        }
    }
}
