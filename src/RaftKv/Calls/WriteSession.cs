using RaftKv.Commands;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>The write session of this store instance. It assigns a separate slot to each write in flight.</summary>
/// <param name="generateRandomId">Generates a random session ID.</param>
/// <remarks>
/// Only one write of a session may create it (<see cref="WriteDeduplicationStamp.CreatesSession"/>). If a second one could, it would create the
/// session again after an eviction, without its record of earlier writes, and a retry of one of those would be applied twice.
/// </remarks>
internal sealed class WriteSession(Func<long> generateRandomId)
{
    private readonly Lock _lock = new();

    // The last sequence number of each slot. The most recently freed slot is reused first, so that few writers need few slots.
    private readonly List<long> _sequenceBySlot = [];
    private readonly Stack<int> _freeSlots = new();
    private long _id = generateRandomId() | 1;
    private SessionCreationState _creationState;

    private enum SessionCreationState : byte
    {
        Unused,
        Proposing,
        Creating,
        Created,
    }

    /// <summary>Assigns a slot and a sequence number to a write. Returns null if the write must be sent without a session.</summary>
    public WriteDeduplicationStamp? AcquireSlot()
    {
        using (Uninterruptible.Enter(_lock))
        {
            // Another thread is about to propose the session's creation. A write that passed it would be retried after its caller's next writes.
            if (_creationState == SessionCreationState.Proposing)
                return null;
            if (!_freeSlots.TryPop(out int slot))
            {
                if (_sequenceBySlot.Count == WriteDeduplicationStamp.InFlightWritesMax)
                    return null;
                slot = _sequenceBySlot.Count;
                _sequenceBySlot.Add(0);
            }
            bool createsSession = _creationState == SessionCreationState.Unused;
            if (createsSession)
                _creationState = SessionCreationState.Proposing;
            return new WriteDeduplicationStamp(_id, slot, ++_sequenceBySlot[slot], createsSession);
        }
    }

    /// <summary>Notes that the node has the write that creates a session.</summary>
    public void OnCreationProposed(long sessionId)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_id == sessionId && _creationState == SessionCreationState.Proposing)
                _creationState = SessionCreationState.Creating;
        }
    }

    /// <summary>Frees a write's slot for reuse. This is safe while the write is in flight: it is never applied after the slot's next write.</summary>
    /// <param name="stamp">The write's stamp.</param>
    /// <param name="hasResult">Whether the state machine returned a result for the write.</param>
    public void ReleaseSlot(in WriteDeduplicationStamp stamp, bool hasResult)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _freeSlots.Push(stamp.Slot);
            if (stamp.CreatesSession && stamp.SessionId == _id)
                (_id, _creationState) = hasResult ? (_id, SessionCreationState.Created) : (generateRandomId() | 1, SessionCreationState.Unused);
        }
    }

    /// <summary>Starts a new session after the state machine reported the given one as unknown. Does nothing if it was already replaced.</summary>
    /// <param name="unknownSessionId">The session.</param>
    /// <param name="isRetry">Whether the write has been rejected before.</param>
    /// <remarks>
    /// A write can overtake the one that creates the session, and its retry then usually succeeds. A second rejection means that the creating write
    /// is delayed, for example because its message to the leader was lost. Other writes must not wait for it, so they get a new session.
    /// </remarks>
    public void ReplaceUnknownSession(long unknownSessionId, bool isRetry)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_id == unknownSessionId && (isRetry || _creationState != SessionCreationState.Creating))
                (_id, _creationState) = (generateRandomId() | 1, SessionCreationState.Unused);
        }
    }
}
