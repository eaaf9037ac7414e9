using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>The session of this run of the store. It gives each write in flight a slot of its own.</summary>
/// <param name="draw">Draws the session's number.</param>
/// <remarks>
/// Only one write of a session may create it (<see cref="SessionStamp.IsNew"/>). If a second one could, it would create the session again
/// after an eviction, without its record of earlier writes, and a retry of one of those would be applied twice.
/// </remarks>
internal sealed class WriteSession(Func<long> draw)
{
    private readonly Lock _lock = new();

    // How many writes each slot has had. The slot released last is reused first, so that few writers need few slots.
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

    /// <summary>Gives a write its slot; null when all are taken.</summary>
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

    /// <summary>The write has ended for its caller. If it is still in flight, it is applied before the next write of its slot, or never.</summary>
    /// <param name="stamp">The write.</param>
    /// <param name="wasAnswered">Whether a machine answered it.</param>
    public void Return(in SessionStamp stamp, bool wasAnswered)
    {
        lock (_lock)
        {
            _free.Push(stamp.Slot);
            if (stamp.IsNew && stamp.Session == _id)
                (_id, _state) = wasAnswered ? (_id, State.Created) : (draw() | 1, State.Unused);
        }
    }

    /// <summary>The machines do not know the session: begins another one, unless that has happened since.</summary>
    /// <returns>False if the write that creates the session is still in flight, and has only been overtaken.</returns>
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
