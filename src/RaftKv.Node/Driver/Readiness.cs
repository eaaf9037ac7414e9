using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Whether a member is ready: it serves, has caught up, and counts as what it is meant to be, so that a rollout may stop the next one.
/// </summary>
internal sealed class Readiness(DriverContext context, DriverParts parts, Stopping stopping)
{
    // Election timeouts without a leader after which the log is told why there is none.
    private const int QuietTimeouts = 3;

    private const string NoLeader = "The member has no leader.";

    private readonly CatchUp _catchUp = parts.Requests.CatchUp;

    // Once true it stays so: a member that serves is not taken out of service because it is to be promoted.
    private bool _wasCounted;
    private string? _told;
    private string _leaderless = NoLeader;

    /// <summary>Why no leader is to be expected, and what can be done; null when nothing is known of that.</summary>
    public string? Impasse { get; private set; }

    /// <summary>Why the member is not ready, in sentences; null when it is. Free of cost while it is.</summary>
    public string? Obstacle()
    {
        if (stopping.Reason is { } reason)
            return reason.Message;
        if (stopping.IsAsked || stopping.IsDraining)
            return "The member is stopping.";
        if (parts.Membership.Configuration.IsWitness(context.Options.Self))
            return WitnessRefusal.Message;
        if (parts.Repair is LogRepair)
            return "The member's damaged log is being repaired.";
        if (parts.Repair is not null || parts.Attestation.IsDistrusted)
            return "The member's state is being rebuilt from another member's.";
        if (context.State.Leader == NodeId.None || _catchUp.HasLostLeader)
            return Impasse ?? _leaderless;
        if (!_catchUp.IsCaughtUp || parts.Transfer.IsUnderWay)
            return "The member is catching up with the leader.";
        if (!parts.Membership.Configuration.IsMember(context.Options.Self))
            return "The member does not belong to the cluster.";
        return (_wasCounted = _wasCounted || IsCounted()) ? null : "The member has caught up, and waits to become a voter.";
    }

    public void Tick()
    {
        Membership membership = parts.Membership;
        _catchUp.Tick();
        if (_catchUp.LeaderlessTicks == 0)
        {
            membership.Emptied.Clear();
            (Impasse, _told, _leaderless) = (null, null, NoLeader);
            return;
        }
        // A replica that finds its peers by itself says whom it waits for.
        if (context.Options.Voters > 0 && (_catchUp.HasLostLeader || context.State.Leader == NodeId.None))
            _leaderless = context.Options.WithOutages(NoLeader);
        Impasse = membership.Founding.Refusal ?? (_catchUp.IsCutOff ? membership.Emptied.Loss(membership.Configuration) : null);
        if (Impasse is not null && Impasse != _told && _catchUp.LeaderlessTicks >= QuietTimeouts * context.Options.ElectionTicks)
            context.Observer.Stalled(_told = Impasse);
    }

    // Asked after catching up, so what is committed here is not from before a lost disk.
    private bool IsCounted()
    {
        (NodeId self, Configuration committed) = (context.Options.Self, context.Core.ConfigurationAt(context.Core.Commit));
        return committed.IsMember(self) && committed.Admits(self, context.Options.Incarnation) && !committed.Joining.Contains(self)
            && (committed.IsVoter(self) || parts.Autopilot.IsSpare);
    }
}
