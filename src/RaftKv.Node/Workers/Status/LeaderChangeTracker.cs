using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Tracks leader changes and their reasons. The loop writes it, and any thread can wait for the next change.</summary>
internal sealed class LeaderChangeTracker
{
    private readonly Lock _lock = new();
    private TaskCompletionSource _nextChangeSignal = new();
    private LeaderChange _lastChange = new() { Leader = null, Term = default, Reason = LeaderChangeReason.Started };

    // The cause, derived from the events since the last leader change.
    private LeaderChangeReason? _nextChangeReason;
    private LeaderChangeReason? _handoverReason;
    private Term _term;

    /// <summary>The newest change.</summary>
    public LeaderChange LastChange
    {
        get
        {
            lock (_lock)
                return _lastChange;
        }
    }

    /// <summary>Returns the newest change as soon as it differs from the one that the caller knows.</summary>
    public async Task<LeaderChange> WaitForChangeAsync(LeaderChange? lastSeenChange, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task nextChangeTask;
            lock (_lock)
            {
                if (_lastChange != lastSeenChange)
                    return _lastChange;
                nextChangeTask = _nextChangeSignal.Task;
            }
            await nextChangeTask.OrCanceled(cancellationToken).InPlace();
        }
    }

    /// <summary>Handles the core's events in order. A role change precedes the leader change that it causes.</summary>
    public void OnEvent(RaftEvent raftEvent)
    {
        switch (raftEvent)
        {
            case DiskStuck:
                _handoverReason = LeaderChangeReason.DiskStuck;
                break;
            case LinksSlow:
                _handoverReason = LeaderChangeReason.LinksSlow;
                break;
            case TransferAborted:
                _handoverReason = null;
                break;
            case RoleChanged roleChange:
                _nextChangeReason = CauseOf(roleChange) ?? _nextChangeReason;
                _handoverReason = null;
                _term = roleChange.Term;
                break;
            case LeaderChanged leaderChanged:
                Publish(leaderChanged);
                _term = leaderChanged.Term;
                break;
            default:
                break;
        }
    }

    /// <summary>Publishes the final change, after the member has stopped.</summary>
    public void OnStopped() => Publish(new LeaderChange { Leader = null, Term = LastChange.Term, Reason = LeaderChangeReason.MemberStopped });

    private LeaderChangeReason? CauseOf(RoleChanged roleChange)
    {
        if (roleChange.Previous == Role.Leader)
            return _handoverReason ?? (roleChange.Term > _term ? LeaderChangeReason.HandedOver : LeaderChangeReason.QuorumLost);
        return roleChange.Current == Role.PreCandidate && LastChange.Leader is not null ? LeaderChangeReason.LeaderSilent : null;
    }

    private void Publish(LeaderChanged leaderChanged)
    {
        LeaderChange previousChange = LastChange;
        bool isLeaderLost = leaderChanged.Leader == NodeId.None;
        // A follower that cannot campaign loses its leader without a role change, so no earlier event has set the cause.
        if (isLeaderLost && leaderChanged.Term == previousChange.Term)
            _nextChangeReason ??= LeaderChangeReason.LeaderSilent;
        // Keep the cause of the loss until there is a new leader.
        LeaderChangeReason reason = _nextChangeReason ?? (previousChange.Leader is null ? previousChange.Reason : LeaderChangeReason.HandedOver);
        if (!isLeaderLost)
            _nextChangeReason = null;
        Publish(new LeaderChange { Leader = isLeaderLost ? null : leaderChanged.Leader, Term = leaderChanged.Term, Reason = reason });
    }

    private void Publish(LeaderChange change)
    {
        TaskCompletionSource signal;
        lock (_lock)
        {
            (signal, _nextChangeSignal) = (_nextChangeSignal, new TaskCompletionSource());
            _lastChange = change;
        }
        signal.SetResult();
    }
}
