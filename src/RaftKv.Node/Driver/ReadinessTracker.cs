using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides whether a member is ready, so that a rollout may stop the next one. A ready member serves requests, has caught up, and has its intended
/// role.
/// </summary>
internal sealed class ReadinessTracker(
    DriverContext context, DriverComponents components, MemberStopCoordinator stopCoordinator, FormerWitnessCoordinator formerWitness)
{
    // Election timeouts without a leader after which the reason is logged.
    private const int StallLogDelayElectionTimeouts = 3;

    private const string NoLeaderMessage = "The member has no leader.";

    private readonly CatchUpTracker _catchUpTracker = components.Requests.CatchUpTracker;

    // Stays true once set, so that a serving member does not become unready because it is about to be promoted.
    private bool _hasEverHadIntendedRole;
    private string? _loggedStallReason;
    private string _noLeaderReason = NoLeaderMessage;

    /// <summary>Why no leader can be elected, and the remedy. Null if no such reason is known.</summary>
    public string? ElectionStallReason { get; private set; }

    /// <summary>Returns why the member is not ready, or null if it is. Cheap while the member is ready.</summary>
    public string? GetNotReadyReason()
    {
        if (stopCoordinator.StopReason is { } reason)
            return reason.Message;
        if (stopCoordinator.IsStopRequested || stopCoordinator.IsDraining)
            return "The member is stopping.";
        if (formerWitness.IsFormerWitness)
            return WitnessErrorText.FormerWitness;
        if (components.Membership.Configuration.IsWitness(context.Options.Self))
            return WitnessErrorText.Message;
        if (components.ActiveRepair is LogRepairTask logRepair)
            return logRepair.StallReason ?? "The member's damaged log is being repaired.";
        if (components.ActiveRepair is not null || components.DivergenceDetector.IsStateDivergedOrCorrupt)
            return "The member's state is being rebuilt from another member.";
        if (context.State.Leader == NodeId.None || _catchUpTracker.HasLostLeader)
            return ElectionStallReason ?? _noLeaderReason;
        if (context.Options.Integrity.GetPartialRestoreReason?.Invoke() is { } restoreReason)
            return restoreReason;
        if (!_catchUpTracker.IsCaughtUp || components.SnapshotCoordinator.IsInstalling)
            return "The member is catching up with the leader.";
        if (!components.Membership.Configuration.IsMember(context.Options.Self))
            return "The member does not belong to the cluster.";
        return !context.HasDataGap && (_hasEverHadIntendedRole = _hasEverHadIntendedRole || HasIntendedRole())
            ? null
            : "The member has caught up, and waits to become a voter.";
    }

    public void Tick()
    {
        MembershipManager membership = components.Membership;
        _catchUpTracker.Tick();
        if (_catchUpTracker.LeaderlessTicks == 0)
        {
            membership.WipedVoters.Clear();
            (ElectionStallReason, _loggedStallReason, _noLeaderReason) = (null, null, NoLeaderMessage);
            return;
        }
        // With peer discovery, the reason includes the peers that the replica waits for.
        if (context.Options.Voters > 0 && (_catchUpTracker.HasLostLeader || context.State.Leader == NodeId.None))
            _noLeaderReason = context.Options.AppendOutageDescription(NoLeaderMessage);
        ElectionStallReason = DescribeMissingNetworkSettings(membership.Configuration)
            ?? membership.DuplicateBootstrapGuard.BootstrapBlockedReason
            ?? DescribeForgottenGroup(membership.Configuration)
            ?? DescribeQuorumLoss(membership)
            ?? DescribeFullLog();
        if (ElectionStallReason is not null && ElectionStallReason != _loggedStallReason
            && _catchUpTracker.LeaderlessTicks >= StallLogDelayElectionTimeouts * context.Options.ElectionTicks)
            context.Observer.Stalled(_loggedStallReason = ElectionStallReason);
    }

    private string? DescribeForgottenGroup(Configuration configuration) => context.Options.Connections.WasForgotten && configuration.Voters.IsEmpty
        ? NodeErrorFactory.DescribeForgottenGroup(context.Options.Self, context.Options.Group)
        : null;

    private string? DescribeQuorumLoss(MembershipManager membership) => _catchUpTracker.IsLeaderElectionOverdue
        ? membership.WipedVoters.DescribeQuorumLoss(membership.Configuration, context.Options.Connections.SharesHost)
        : null;

    private string? DescribeFullLog() => context.Options.DiskSpace.GetLogFullReason?.Invoke() is { } reason
        ? $"The disk has no space for the log, so this member cannot vote or become the leader. Free disk space. {reason}"
        : null;

    private string? DescribeMissingNetworkSettings(Configuration configuration)
    {
        NodeId self = context.Options.Self;
        NodeId[] otherVoters = context.Options.Connections.IsStandalone ? [.. configuration.Voters.ToArray().Where(voter => voter != self)] : [];
        return otherVoters.Length == 0
            ? null
            : $"The data directory belongs to a cluster that needs the votes of {MemberListFormatter.Format(otherVoters)}, but neither Peers nor "
                + "Listen is set, so this member cannot reach them. Restore the previous settings. To run alone with this data instead, stop all "
                + "members, run raftkv force-new-cluster on this directory, and set ClusterId to the new name.";
    }

    // Whether the committed configuration gives this member its intended role. Called only after catching up, so that the configuration is not older
    // than the loss of a disk.
    private bool HasIntendedRole()
    {
        (NodeId self, Configuration committedConfiguration) = (context.Options.Self, context.Core.ConfigurationAt(context.Core.Commit));
        return committedConfiguration.IsMember(self) && committedConfiguration.Admits(self, context.Options.Incarnation)
            && !committedConfiguration.Joining.Contains(self)
            && (committedConfiguration.IsVoter(self) || components.Autopilot.IsSpareLearner);
    }
}
