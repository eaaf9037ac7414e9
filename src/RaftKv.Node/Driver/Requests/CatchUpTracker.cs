using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.Requests;

/// <summary>
/// Tracks whether the state machine lags the leader by less than a request timeout. A heartbeat's commit index is capped at this member's log, so the
/// member uses a ReadIndex request instead: once after startup, and again after it has fallen behind or lost its leader.
/// </summary>
internal sealed class CatchUpTracker(DriverContext context, PendingReads reads, HeartbeatCopyTracker heartbeatCopies)
{
    private readonly DriverState _state = context.State;

    // The ReadIndex request in flight, the tick at which it was sent, and its result.
    private long? _readIndexRequestId;
    private long _readIndexSentTick = -1;
    private LogIndex? _readIndexResult;

    // The commit index that a leader last sent, and its value at the start of the current request-timeout interval.
    private LogIndex _leaderCommit;
    private LogIndex _leaderCommitAtIntervalStart;

    public bool IsCaughtUp { get; private set; }

    /// <summary>Consecutive ticks without a message from a leader. Zero while the group is quiesced.</summary>
    public long LeaderlessTicks { get; private set; }

    /// <summary>Whether no leader has made contact for an election timeout. Anything may have been committed since.</summary>
    public bool HasLostLeader => LeaderlessTicks >= context.Options.ElectionTicks;

    /// <summary>Whether no leader has made contact for longer than an election takes.</summary>
    public bool IsLeaderElectionOverdue => LeaderlessTicks > 2 * context.Options.ElectionTicks;

    public void OnMessage(Message message)
    {
        if (message.Kind is not (MessageKind.AppendRequest or MessageKind.Heartbeat or MessageKind.SnapshotOffer) || message.Term < context.Core.Term)
            return;
        LeaderlessTicks = 0;
        if (message is AppendRequest append)
            _leaderCommit = append.Commit;
        else if (message is SnapshotOffer offer)
            _leaderCommit = offer.AtLeast.Index;
    }

    public void OnReadResult(ReadResult result)
    {
        if (result.RequestId == _readIndexRequestId)
            (_readIndexRequestId, _readIndexResult) = (null, result.Outcome == ReadOutcome.Confirmed ? result.Index : null);
    }

    public void Tick()
    {
        LeaderlessTicks = _state.Role == Role.Leader || _state.IsQuiesced ? 0 : LeaderlessTicks + 1;
        if (HasLostLeader || heartbeatCopies.LagTicks > LagCheckIntervalTicks)
            (IsCaughtUp, _readIndexResult) = (false, null);
        if (_state.CurrentTick % LagCheckIntervalTicks != 0)
            return;
        IsCaughtUp &= _state.AppliedIndex >= _leaderCommitAtIntervalStart;
        _leaderCommitAtIntervalStart = LogIndex.Max(_leaderCommit, context.Core.Commit);
    }

    /// <summary>Checks whether the state machine has reached the leader's read index, and requests one if needed.</summary>
    public void UpdateIsCaughtUp()
    {
        if (IsCaughtUp)
            return;
        if (_readIndexResult is null && _readIndexRequestId is null && _state.Leader != NodeId.None && !HasLostLeader)
            RequestReadIndex();
        if (_readIndexResult is not { } targetIndex || _state.AppliedIndex < targetIndex)
            return;
        // If catching up took long, the leader has advanced since, so another round is needed.
        (IsCaughtUp, _readIndexResult) = (_state.CurrentTick - _readIndexSentTick <= LagCheckIntervalTicks, null);
    }

    private int LagCheckIntervalTicks => Math.Max(context.Options.RequestTicks, context.Options.ElectionTicks);

    // At most once per tick, because requests are dropped immediately while leadership is unsettled.
    private void RequestReadIndex()
    {
        if (_state.Role == Role.Leader)
        {
            (_readIndexSentTick, _readIndexResult) = (_state.CurrentTick, context.Core.Commit);
            return;
        }
        if (_readIndexSentTick == _state.CurrentTick)
            return;
        long requestId = reads.NextRequestId();
        (_readIndexSentTick, _readIndexRequestId) = (_state.CurrentTick, context.Core.Read(requestId) == ReadStatus.Waiting ? requestId : null);
    }
}
