using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Tells who leads, and why it is another one than before. The loop writes it, anybody waits for what comes next.</summary>
internal sealed class LeaderChanges
{
    private readonly Lock _lock = new();
    private TaskCompletionSource _next = new();
    private LeaderChange _last = new() { Leader = null, Term = default, Reason = LeaderChangeReason.Started };

    // Of the events since the leader changed.
    private LeaderChangeReason? _cause;
    private bool _isDiskStuck;
    private Term _term;

    /// <summary>The newest change.</summary>
    public LeaderChange Last
    {
        get
        {
            lock (_lock)
                return _last;
        }
    }

    /// <summary>Completes with the newest change once it is another one than the caller knows.</summary>
    public async Task<LeaderChange> AfterAsync(LeaderChange? known, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task next;
            lock (_lock)
            {
                if (_last != known)
                    return _last;
                next = _next.Task;
            }
            await next.WaitAsync(cancellationToken).InPlace();
        }
    }

    /// <summary>Takes what happened in the core, in order: a change of role comes before the change of leader that it brings.</summary>
    public void Happened(RaftEvent happening)
    {
        switch (happening)
        {
            case DiskStuck:
                _isDiskStuck = true;
                break;
            case RoleChanged role:
                _cause = CauseOf(role) ?? _cause;
                _isDiskStuck = false;
                _term = role.Term;
                break;
            case LeaderChanged leader:
                Tell(leader);
                _term = leader.Term;
                break;
            default:
                break;
        }
    }

    /// <summary>The member has stopped: nothing comes after this.</summary>
    public void Stopped() => Tell(new LeaderChange { Leader = null, Term = Last.Term, Reason = LeaderChangeReason.MemberStopped });

    private LeaderChangeReason? CauseOf(RoleChanged role)
    {
        if (role.Previous == Role.Leader)
        {
            return _isDiskStuck ? LeaderChangeReason.DiskStuck
                : role.Term > _term ? LeaderChangeReason.HandedOver : LeaderChangeReason.QuorumLost;
        }
        return role.Current == Role.PreCandidate && Last.Leader is not null ? LeaderChangeReason.LeaderSilent : null;
    }

    private void Tell(LeaderChanged changed)
    {
        LeaderChange last = Last;
        bool isLost = changed.Leader == NodeId.None;
        // A follower that does not campaign gives its leader up without a change of role.
        if (isLost && changed.Term == last.Term)
            _cause ??= LeaderChangeReason.LeaderSilent;
        // The cause of the loss holds until somebody else leads.
        LeaderChangeReason reason = _cause ?? (last.Leader is null ? last.Reason : LeaderChangeReason.HandedOver);
        if (!isLost)
            _cause = null;
        Tell(new LeaderChange { Leader = isLost ? null : changed.Leader, Term = changed.Term, Reason = reason });
    }

    private void Tell(LeaderChange change)
    {
        TaskCompletionSource told;
        lock (_lock)
        {
            (told, _next) = (_next, new TaskCompletionSource());
            _last = change;
        }
        told.SetResult();
    }
}
