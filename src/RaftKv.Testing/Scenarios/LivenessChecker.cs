using System.Globalization;
using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Checks liveness at the end of a run. First a quorum is healed while the other members are paused, and it must serve requests. Then all members are
/// healed, and they must converge within a bounded virtual time.
/// </summary>
internal sealed class LivenessChecker(
    ScenarioRunner runner, Scenario scenario, Workload workload, FaultTracker faultTracker, FaultInjector faultInjector, SplittableRandom random)
{
    private const long ProgressTimeoutMicros = 60_000_000;
    private const long RacingChangeMicrosMax = 500_000;
    private const long WriteIntervalMicros = 2_000_000;
    private const int DamagedMemberRestartsMax = 3;

    private readonly SortedDictionary<NodeId, int> _damagedMemberRestartCounts = [];

    /// <summary>Heals a quorum and then all members, and requires progress and convergence.</summary>
    public void HealAndVerifyConvergence()
    {
        runner.Cluster.ShouldExtraGroupsFinish = true;
        runner.Cluster.Network.Heal();
        runner.Cluster.Network.BandwidthLimiter.RemoveLimits();
        runner.Cluster.Network.Faults = Network.NetworkFaults.None;
        // Skip the first phase during a membership change, because the quorum is unclear. With a witness, not every quorum has the data.
        // With Peers, a graceful stop is a membership change too: the voter hands its vote to a learner, which this phase would pause.
        if (!faultTracker.IsMembershipChanging && !runner.Cluster.Nodes.Any(node => node.IsWitness || (faultTracker.UsesPeers && node.IsLeaving))
            && ChooseQuorum() is { } quorum)
        {
            faultTracker.ProtectedQuorum = [.. quorum.Select(node => node.Id)];
            foreach (SimulatedNode node in runner.Cluster.Nodes)
            {
                if (quorum.Contains(node))
                    faultInjector.HealAndUpgrade(node);
                else
                    node.Pause();
            }
            runner.Cluster.TraceLine?.Invoke($"{runner.Cluster.NowMicros,10} healed {string.Join(' ', quorum.Select(node => node.Id))}");
            RequireProgress(quorum, () => quorum, () => quorum.Select(workload.Fingerprint).Distinct().Count() == 1, "a healthy quorum");
            faultTracker.ProtectedQuorum = [];
        }
        foreach (SimulatedNode node in runner.Cluster.Nodes)
            faultInjector.HealAndUpgrade(node);
        runner.Cluster.TraceLine?.Invoke($"{runner.Cluster.NowMicros,10} healed all");
        runner.FailRunOnError(KeepWritingAsync());
        RequireProgress(
            runner.Cluster.Nodes, MembersRequiredToServe, () =>
                IsClusterSettled() && workload.IsSettled() && StateFingerprints().Distinct().Count() == 1,
            "a healthy cluster");
        runner.Cluster.ActiveCheckers.Add(typeof(LivenessChecker));
    }

    // Keeps writing, because members compare states only after new entries, and a returning member has missed the last comparison. Also activates a
    // log format that is waiting for manual activation, as an operator would.
    private async Task KeepWritingAsync()
    {
        while (true)
        {
            await runner.DelayAsync(WriteIntervalMicros).ConfigureAwait(false);
            if (faultTracker.IsAnyMemberDiverged && runner.Cluster.Leader is { IsWorking: true } leader)
                await workload.WriteAsync(leader).ConfigureAwait(false);
            if (scenario.HoldsFormat)
                faultInjector.ActivateNewestLogFormat();
        }
    }

    // The members that must serve in the end: all except the damaged ones whose disks could not be replaced.
    private List<SimulatedNode> MembersRequiredToServe() =>
        [.. runner.Cluster.Nodes.Where(
            node => ShouldBeMember(node) && !node.IsWitness && (!runner.IsDamaged(node) || faultTracker.IsAwaitingReadmission(node.Id)))];

    private bool ShouldBeMember(SimulatedNode node) => faultTracker.UsesPeers ? !node.IsRetired : faultTracker.IsMember(node.Id);

    // With Peers, whether the members are the replicas that exist, each is recorded at its address, and the wanted number of them votes.
    // A member that is alone cannot learn that it is behind a published port.
    private bool DoMembersMatchReplicas() => runner.Cluster.Leader?.Driver?.Status.Configuration is { } configuration
        && configuration.Voters.Length == runner.Cluster.Options.Voters
        && runner.Cluster.Nodes.All(node => node.IsRetired
            ? !configuration.IsMember(node.Id)
            : (!node.IsWorking && runner.IsDamaged(node)) || configuration.AddressOf(node.Id) == node.PeersTransport?.Address
                || (configuration.Members() is [var soleMember] && soleMember == node.Id));

    // Whether the membership is settled, all new disks are admitted, all removed members have stopped, the newest format is active, and all members
    // know the cluster's identity.
    private bool IsClusterSettled() => !faultTracker.IsMembershipChanging && !faultTracker.MembersAwaitingReadmission.Any(faultTracker.IsMember)
        && runner.Cluster.Nodes.All(node => !node.IsWorking || faultTracker.IsMember(node.Id))
        && !runner.Cluster.Nodes.Any(static node => node.IsShuttingDown) && (!faultTracker.UsesPeers || DoMembersMatchReplicas())
        && runner.Cluster.Nodes.All(node => !node.IsWorking || node.ExtraGroups.All(static group => group.HasFinishedWriting))
        && runner.Placement?.UnsettledGroup is null
        && (IsAnyMemberDown() || runner.Cluster.Nodes.All(node => !node.IsWorking || node.Driver!.ActiveFormat == node.ProcessSupportedFormats.Max))
        && (IsAnyMemberDown()
            || AgreeOnClusterIdentity([.. runner.Cluster.Nodes.Where(node => node.IsWorking).Select(node => node.Driver!.Status.Configuration)]));

    private static bool AgreeOnClusterIdentity(Configuration[] configurations) => Array.TrueForAll(configurations, configuration =>
        configuration.Identity == configurations[0].Identity
        && configuration.Identity != 0 == configuration.Format.Library >= ConfigurationCodec.IdentityFormat);

    // Whether the members compare their states. While a member is down, the format that enables this may not be active.
    private bool IsStateComparisonActive() =>
        !IsAnyMemberDown()
            || (runner.Cluster.Leader?.Driver is { } leader && SimulatedBuildCatalog.SupportsStateComparison(leader.ActiveFormat.Library));

    // A member may stay down if its disk is damaged and cannot be replaced. Its formats are then unknown, which blocks newer formats.
    private bool IsAnyMemberDown() => runner.Cluster.Nodes.Any(node => !node.IsWorking && faultTracker.IsMember(node.Id));

    // Returns the fingerprints that must be equal. A damaged member may have stopped, but a working one must match the others.
    private IEnumerable<string> StateFingerprints()
    {
        foreach (SimulatedNode node in runner.Cluster.Nodes.Where(
            node => node.IsWorking && (!faultTracker.IsDiverged(node.Id) || IsStateComparisonActive())))
        {
            if (!node.IsWitness && TryReadStateFingerprint(node) is { } fingerprint)
                yield return fingerprint;
        }
    }

    // Returns null if reading hits injected damage. That is allowed, because the member returns no wrong data.
    private string? TryReadStateFingerprint(SimulatedNode node)
    {
        try
        {
            return workload.Fingerprint(node);
        }
        catch (StorageException) when (runner.IsDamaged(node))
        {
            return null;
        }
    }

    // Chooses a minimal quorum of undamaged voters.
    private List<SimulatedNode> ChooseQuorum()
    {
        List<SimulatedNode> intactVoters = [.. runner.Cluster.Nodes.Where(node => faultTracker.IsVoter(node.Id) && !runner.IsDamaged(node))];
        while (intactVoters.Count > (faultTracker.VoterCount / 2) + 1)
            intactVoters.RemoveAt(random.Next(intactVoters.Count));
        return intactVoters;
    }

    private void RequireProgress(
        IReadOnlyList<SimulatedNode> probedNodes, Func<List<SimulatedNode>> getRequiredNodes, Func<bool> isDone, string nodeSetDescription)
    {
        long startedAtMicros = runner.Cluster.NowMicros;
        long deadlineMicros = startedAtMicros + ProgressTimeoutMicros;
        SortedSet<NodeId> respondingMembers = [];
        int probedCount = 0;
        StartProbes();
        while (!getRequiredNodes().TrueForAll(node => respondingMembers.Contains(node.Id)) || !isDone())
        {
            if (workload.IsFinishingAfterFaults)
                deadlineMicros = runner.Cluster.NowMicros + ProgressTimeoutMicros;
            if (runner.Cluster.NowMicros > deadlineMicros)
            {
                string nodeDescriptions = string.Join(", ", runner.Cluster.Nodes.Select(node => $"{node.Id}: {DescribeNode(node)}"));
                string finding = DescribeDifferentStates()
                    ?? $"{nodeSetDescription} makes no progress within {ProgressTimeoutMicros / 1_000_000} s of virtual time.";
                throw new SimulationException(
                    $"Seed {scenario.Seed}: {finding} Members that served a request: [{string.Join(' ', respondingMembers)}]. "
                    + $"{(faultTracker.IsMembershipChanging ? "A membership change is in progress. " : "")}"
                    + $"{(runner.Placement?.UnsettledGroup is { } group ? $"Unsettled: {group}. " : "")}"
                    + $"{(workload.AwaitedCondition is { } awaitedCondition ? $"The workload is waiting for {awaitedCondition}. " : "")}Leader's "
                    + $"configuration: {runner.Cluster.Leader?.Driver?.Status.Configuration}. Injected damage: {faultTracker.DamageDescription}. "
                    + $"Status of each member: {nodeDescriptions}");
            }
            runner.AdvanceTime(ScenarioRunner.ClusterCheckIntervalMicros);
            if (faultTracker.UsesPeers && faultTracker.IsMembershipChanging && runner.Cluster.NowMicros - startedAtMicros < RacingChangeMicrosMax)
                HealPausedMembers();
            foreach (SimulatedNode node in runner.Cluster.Nodes.ToArray())
                Supervise(node);
            StartProbes();
            if (runner.Cluster.NowMicros > deadlineMicros - (ProgressTimeoutMicros / 2))
                ClearHarmlessDivergence();
        }

        // The list grows when a lost replica is replaced.
        void StartProbes()
        {
            for (; probedCount < probedNodes.Count; probedCount++)
            {
                if (!probedNodes[probedCount].IsWitness)
                    runner.FailRunOnError(ProbeAsync(probedNodes[probedCount], respondingMembers, deadlineMicros));
            }
        }
    }

    // The leader may still hold the report of a voter that was killed during its graceful stop. It then promotes a learner that answered just before
    // it was paused, and the healed members are no longer a quorum.
    private void HealPausedMembers()
    {
        foreach (SimulatedNode node in runner.Cluster.Nodes.Where(static node => node.IsPaused))
            faultInjector.HealAndUpgrade(node);
    }

    // Returns null unless intact members have different states at the same index. A member that only lags has made no progress instead.
    private string? DescribeDifferentStates() => (
        from node in runner.Cluster.Nodes
        where node is { IsWorking: true, IsPaused: false, IsWitness: false } && !runner.IsDamaged(node) && node.Driver!.Applied == node.Driver.Commit
        group node by node.Driver!.Applied into members
        where members.Select(workload.Fingerprint).Distinct().Count() > 1
        select $"The states differ among members {string.Join(", ", members.Select(member => member.Id))}, which have all applied the log up to "
            + $"index {members.Key}. {BatchFingerprintComparer.Advice}").FirstOrDefault();

    // A corrupted command may have had no lasting effect, so that no comparison can detect it. Marks a member as correct again if its state matches
    // that of an undamaged member.
    private void ClearHarmlessDivergence()
    {
        HashSet<string?> intactFingerprints =
            [.. runner.Cluster.Nodes.Where(node => node.IsWorking && !runner.IsDamaged(node)).Select(TryReadStateFingerprint)];
        foreach (SimulatedNode node in runner.Cluster.Nodes)
        {
            if (node.IsWorking && faultTracker.IsDiverged(node.Id) && TryReadStateFingerprint(node) is { } fingerprint
                && intactFingerprints.Contains(fingerprint))
                faultTracker.MarkDivergenceRepaired(node.Id);
        }
    }

    // Acts as the supervisor. It restarts a member that stops late because of a request from before the healing. It replaces the disk of a damaged
    // member that keeps stopping. It shuts down a non-member that has no way to learn of its removal.
    private void Supervise(SimulatedNode node)
    {
        if (node.IsPaused || node.IsShuttingDown || node.IsRetired)
            return;
        if (!faultTracker.UsesPeers && !faultTracker.IsMembershipChanging && !faultTracker.IsMember(node.Id))
        {
            if (!node.IsWorking || !CanLearnOfRemoval(node))
                runner.StopNodePermanently(node);
            return;
        }
        if (node.IsWorking)
        {
            if (runner.IsDamaged(node) && TryReadStateFingerprint(node) is null)
                faultInjector.TryReplaceDisk(node);
            return;
        }
        int restartCount = _damagedMemberRestartCounts[node.Id] = _damagedMemberRestartCounts.GetValueOrDefault(node.Id)
            + (runner.IsDamaged(node) ? 1 : 0);
        if (restartCount <= DamagedMemberRestartsMax)
            faultInjector.HealAndUpgrade(node);
        else if (faultInjector.TryReplaceDisk(node))
            _damagedMemberRestartCounts.Remove(node.Id);
    }

    private string DescribeNode(SimulatedNode node) => node.IsWorking
        ? string.Create(
            CultureInfo.InvariantCulture, $"{DescribeActivity(node.Driver!)}, leader {node.Driver!.Leader}, {TryReadStateFingerprint(node)}")
        : node.Driver?.StopReason?.Message ?? node.StartFailure?.Message ?? "down";

    private static string DescribeActivity(NodeDriver driver) =>
        driver.IsRepairing ? "repairs its log" : driver.IsRebuilding ? "is being rebuilt" : driver.Role.ToString();

    // Whether a removed node can learn of its removal. It cannot if it never saw a committed entry: it assumes that the group was bootstrapped
    // without it, and waits to be added. A node whose state is newer than its removal also waits, because nothing on its disk shows that it was a
    // member. So does a new disk whose log ends with the lists of an earlier disk: it may have been added again.
    private bool CanLearnOfRemoval(SimulatedNode node) => faultTracker.WasRemovalRequested(node.Id) && node.Driver!.Status.Commit > LogIndex.Zero
        && (!(faultTracker.HasLostDisk(node.Id) || node.InstalledSnapshotAsNonMember) || node.Driver!.Status.Configuration.IsMember(node.Id))
        && node.Driver!.Status.Configuration.Admits(node.Id, node.DiskIncarnation)
        && node.Driver!.Status.Configuration.Members().Any(member => faultTracker.IsMember(member) && runner.Cluster.Node(member).IsWorking);

    private async Task ProbeAsync(SimulatedNode node, SortedSet<NodeId> respondingMembers, long deadlineMicros)
    {
        while (runner.Cluster.NowMicros < deadlineMicros && !node.IsRetired)
        {
            if (node.IsWorking && await workload.ProbeAsync(node).ConfigureAwait(false))
            {
                respondingMembers.Add(node.Id);
                return;
            }
            await runner.DelayAsync(ScenarioRunner.ClusterCheckIntervalMicros).ConfigureAwait(false);
        }
    }
}
