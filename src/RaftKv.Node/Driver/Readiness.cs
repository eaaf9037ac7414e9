using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides whether a member is ready, so that a rollout may stop the next one. A ready member serves requests, has caught up, and has its intended
/// role.
/// </summary>
internal sealed class Readiness(DriverContext context, DriverParts parts, StopCoordinator stopping)
{
    // Election timeouts without a leader after which the reason is logged.
    private const int QuietTimeouts = 3;

    private const string NoLeader = "The member has no leader.";

    private readonly CatchUp _catchUp = parts.Requests.CatchUp;

    // Stays true once set, so that a serving member does not become unready because it is about to be promoted.
    private bool _wasCounted;
    private string? _loggedImpasse;
    private string _leaderless = NoLeader;

    /// <summary>Why no leader can be elected, and the remedy. Null if no such reason is known.</summary>
    public string? Impasse { get; private set; }

    /// <summary>Returns why the member is not ready, or null if it is. Cheap while the member is ready.</summary>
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
            return "The member's state is being rebuilt from another member.";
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
            (Impasse, _loggedImpasse, _leaderless) = (null, null, NoLeader);
            return;
        }
        // With peer discovery, the reason includes the peers that the replica waits for.
        if (context.Options.Voters > 0 && (_catchUp.HasLostLeader || context.State.Leader == NodeId.None))
            _leaderless = context.Options.WithOutages(NoLeader);
        Impasse = membership.Founding.Refusal ?? (_catchUp.IsCutOff ? membership.Emptied.Loss(membership.Configuration) : null);
        if (Impasse is not null && Impasse != _loggedImpasse && _catchUp.LeaderlessTicks >= QuietTimeouts * context.Options.ElectionTicks)
            context.Observer.Stalled(_loggedImpasse = Impasse);
    }

    // Whether the committed configuration gives this member its intended role. Called only after catching up, so that the configuration is not older
    // than the loss of a disk.
    private bool IsCounted()
    {
        (NodeId self, Configuration committed) = (context.Options.Self, context.Core.ConfigurationAt(context.Core.Commit));
        return committed.IsMember(self) && committed.Admits(self, context.Options.Incarnation) && !committed.Joining.Contains(self)
            && (committed.IsVoter(self) || parts.Autopilot.IsSpare);
    }
}
