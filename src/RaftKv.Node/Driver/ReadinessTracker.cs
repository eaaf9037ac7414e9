using RaftKv.Node.Driver.Autopilot;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Repair;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Reads the facts that readiness depends on, and puts the reason from <see cref="ServingPolicy"/> into words.</summary>
internal sealed class ReadinessTracker(
    DriverContext context, ServingMonitor monitor, ServingExecutor executor, MembershipManager membership, CatchUpTracker catchUpTracker,
    MemberAutopilot autopilot)
{
    // Election timeouts without a leader after which the reason is logged.
    private const int StallLogDelayElectionTimeouts = 3;

    private const string NoLeaderMessage = "The member has no leader.";

    // Stays true once set, so that a serving member does not become unready because it is about to be promoted.
    private bool _hasEverHadIntendedRole;
    private string? _loggedStallReason;
    private int _stalledTicks;
    private string _noLeaderReason = NoLeaderMessage;

    /// <summary>Why no leader can be elected, and the remedy. Null if no such reason is known.</summary>
    public string? ElectionStallReason { get; private set; }

    /// <summary>Returns why the member is not ready, or null if it is. Cheap while the member is ready.</summary>
    public string? GetNotReadyReason()
    {
        Configuration list = membership.Configuration;
        string? restoreReason = context.Host.PartialRestoreReason;
        NotServingReason reason = ServingPolicy.FindUnreadiness(monitor.ReadFacts(), new ReadinessFacts
        {
            IsListedAsWitness = list.IsWitness(context.Options.Self),
            HasLeader = context.State.Leader != NodeId.None && !catchUpTracker.HasLostLeader,
            IsPartiallyRestored = restoreReason is not null,
            IsCaughtUp = catchUpTracker.IsCaughtUp,
            IsMember = list.IsMember(context.Options.Self),
            HasHadIntendedRole = _hasEverHadIntendedRole,
        });
        if (reason == NotServingReason.AwaitsVote && HasIntendedRole())
            (_hasEverHadIntendedRole, reason) = (true, NotServingReason.None);
        return reason switch
        {
            NotServingReason.None => null,
            NotServingReason.Stopped => context.Lifecycle.StopReason!.Message,
            NotServingReason.Stopping => "The member is stopping.",
            NotServingReason.FormerWitness => WitnessErrorText.FormerWitness,
            NotServingReason.Witness => WitnessErrorText.Message,
            NotServingReason.RepairingLog => ((LogRepairTask)executor.ActiveRepair!).StallReason ?? "The member's damaged log is being repaired.",
            NotServingReason.RebuildingState => "The member's state is being rebuilt from another member.",
            NotServingReason.NoLeader or NotServingReason.OutdatedList => ElectionStallReason ?? _noLeaderReason,
            NotServingReason.PartiallyRestored => restoreReason,
            NotServingReason.CatchingUp => "The member is catching up with the leader.",
            NotServingReason.NotAMember => "The member does not belong to the cluster.",
            _ => "The member has caught up, and waits to become a voter.",
        };
    }

    public void Tick()
    {
        if (catchUpTracker.LeaderlessTicks == 0)
        {
            membership.WipedVoters.Clear();
            (ElectionStallReason, _loggedStallReason, _stalledTicks, _noLeaderReason) = (null, null, 0, NoLeaderMessage);
            return;
        }
        // With peer discovery, the reason includes the peers that the replica waits for.
        if (context.Options.Voters > 0 && (catchUpTracker.HasLostLeader || context.State.Leader == NodeId.None))
            _noLeaderReason = context.Options.AppendOutageDescription(NoLeaderMessage);
        ElectionStallReason = DescribeMissingNetworkSettings(membership.Configuration)
            ?? membership.DuplicateBootstrapGuard.BootstrapBlockedReason
            ?? DescribeForgottenGroup(membership.Configuration)
            ?? DescribeQuorumLoss()
            ?? DescribeFullLog();
        // After a slow first election, the report that others have data can arrive just before their leader's first message.
        _stalledTicks = ElectionStallReason is null ? 0 : Math.Min(_stalledTicks + 1, context.Options.ElectionTicks);
        if (ElectionStallReason is not null && ElectionStallReason != _loggedStallReason && _stalledTicks == context.Options.ElectionTicks
            && catchUpTracker.LeaderlessTicks >= StallLogDelayElectionTimeouts * context.Options.ElectionTicks)
            context.Observer.Stalled(_loggedStallReason = ElectionStallReason);
    }

    private string? DescribeForgottenGroup(Configuration configuration) => context.Options.WasForgotten && configuration.Voters.IsEmpty
        ? NodeErrorFactory.DescribeForgottenGroup(context.Options.Self, context.Options.Group)
        : null;

    private string? DescribeQuorumLoss() => catchUpTracker.IsLeaderElectionOverdue
        ? membership.WipedVoters.DescribeQuorumLoss(membership.Configuration, context.Options.SharesHost)
        : null;

    private string? DescribeFullLog() => context.Host.LogFullReason is { } reason
        ? $"The disk has no space for the log, so this member cannot vote or become the leader. Free disk space. {reason}"
        : null;

    private string? DescribeMissingNetworkSettings(Configuration configuration)
    {
        NodeId self = context.Options.Self;
        NodeId[] otherVoters = context.Options.IsStandalone ? [.. configuration.Voters.ToArray().Where(voter => voter != self)] : [];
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
            && (committedConfiguration.IsVoter(self) || autopilot.IsSpareLearner);
    }
}
