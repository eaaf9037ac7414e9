using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>The orchestrator of a cluster with <c>Peers</c>. It only starts and stops replicas, and the cluster changes its members.</summary>
/// <remarks>
/// <code>
/// come, leave n, replace n    start a replica; shut n down permanently; start a replica, and shut n down when the new one is ready
/// demote n                    an operator removes the learner n, which joins again
/// discovery failures omissions stale islands    two percentages and two flags; see SimulatedPeerDirectory
/// stranger flag               another deployment probes all replicas for a while, and with 1 announces that it has discovered them
/// </code>
/// The following steps run one after another. Each first waits until all replicas are ready.
/// <code>
/// scale k       start k replicas, or shut -k down
/// roll flag     replace every replica with an empty one, or with 0 restart it with its volume
/// evict k       start k replicas, pause the learners, and shut k voters down together, without their volumes
/// stopall       shut all replicas down together, each after a last write, and start them again
/// hangvoter     hang the disk of a follower beside a learner
/// </code>
/// </remarks>
internal sealed class DeploymentStepRunner(
    SimulatedCluster cluster, FaultTracker faultTracker, WorkloadHooks workload, GracefulRestarter restarter, Action<SimulatedNode> startNode)
{
    private const long Second = 1_000_000;
    private const long PollMicros = 100_000;
    private const int NodesMax = 16;
    private const int ExtraReplicasMax = 3;

    private readonly SplittableRandom _random = cluster.Random.Fork("deployment");
    private Task _lastScript = Task.CompletedTask;
    private bool _isCanceled;

    public DeploymentChecker Checker { get; } = new(cluster);

    /// <summary>Whether a step of an orderly run has not finished.</summary>
    public bool IsBusy => Checker.IsOrderly && !_lastScript.IsCompleted;

    private IEnumerable<SimulatedNode> Replicas => cluster.Nodes.Where(static node => !node.IsRetired);

    /// <summary>Runs a step. Returns false if it is an ordinary fault, which the caller injects.</summary>
    public bool TryRunStep(string verb, long[] arguments)
    {
        SimulatedNode? node = arguments is [> 0 and var number] && number <= cluster.Nodes.Count ? cluster.NodeOrSuccessor(number) : null;
        Func<Task>? script = (verb, arguments) switch
        {
            ("scale", [var change]) => () => ScaleAsync((int)change),
            ("roll", [var replaces]) => () => RollOutAsync(replaces != 0),
            ("evict", [var count]) => () => EvictAsync((int)count),
            ("stopall", []) => StopAllAsync,
            ("hangvoter", []) => HangVoterAsync,
            _ => null,
        };
        if (script is not null)
            Enqueue(script);
        Checker.IsOrderly &= script is not null || verb is "discovery" or "stranger";
        switch (verb, arguments)
        {
            case ("discovery", [var failures, var omissions, var stale, var islands]):
                cluster.PeerDirectory!.Faults = new(failures / 100.0, omissions / 100.0, stale != 0, islands != 0);
                Checker.WasDiscoveryComplete = false;
                return true;
            case ("stranger", [var hasDiscovered]):
                workload.FailRunOnError(ProbeAsStrangerAsync(hasDiscovered != 0));
                return true;
            case ("come", []):
                if (Replicas.Count() < cluster.Options.Members + ExtraReplicasMax)
                    TryStartReplica(zone: null);
                return true;
            case ("leave" or "replace", [_]):
                workload.FailRunOnError(node is null ? Task.CompletedTask : verb == "leave" ? RemoveAsync(node) : ReplaceAsync(node));
                return true;
            case ("demote" or "promote", [_]):
                if (verb == "demote" && node is not null && faultTracker.IsLearner(node.Id)
                    && cluster.Leader is { IsWorking: true, IsPaused: false } leader)
                    faultTracker.OnMembershipChangeRequested(leader.Change(MembershipChange.Remove(node.Id)), leader, NodeId.None);
                return true;
            default:
                return script is not null;
        }
    }

    /// <summary>Adds the last step of an orderly run: an erasure must name every replica that may still have a copy of the data.</summary>
    public void EnqueueFinalCheck() => Enqueue(async () =>
    {
        NodeId[] formerMembers = [.. cluster.Nodes.Select(static node => node.Id).Where(faultTracker.WasEverMember)];
        if (Checker.IsOrderly && await workload.ListMembersWithCopiesAsync(cluster.Leader!).ConfigureAwait(false) is { } namedMembers)
            Checker.Require(!formerMembers.Except(namedMembers).Any(), "A member has left automatically, but an erasure would not name it");
    });

    /// <summary>Abandons the unfinished steps, and repairs discovery. Shutdowns that have begun continue.</summary>
    public void Cancel() => (_isCanceled, Checker.IsOrderly, cluster.PeerDirectory!.Faults) = (true, false, default);

    /// <summary>Replaces a replica whose volume is lost. An empty directory draws a new member ID, so the replacement is another node.</summary>
    public void ReplaceLostReplica(SimulatedNode node)
    {
        node.Retire();
        node.Successor ??= cluster.AddNodeInZone(node.Formats, node.Zone);
    }

    private static bool IsReady(SimulatedNode node) => node is { IsWorking: true, IsShuttingDown: false, Driver.NotReadyReason: null };

    private void Enqueue(Func<Task> script)
    {
        workload.FailRunOnError(_lastScript = RunAfterAsync(_lastScript));

        async Task RunAfterAsync(Task previousScript)
        {
            await previousScript.ConfigureAwait(false);
            await WaitUntilAllAreReadyAsync().ConfigureAwait(false);
            cluster.TraceLine?.Invoke($"{cluster.NowMicros,10} the next deployment step begins");
            await script().ConfigureAwait(false);
        }
    }

    // An orderly deployment waits for a complete discovery. Under faults, the next step begins after a few seconds anyway.
    private async Task WaitUntilAllAreReadyAsync()
    {
        long startMicros = cluster.NowMicros;
        do
        {
            await DelayAsync(PollMicros).ConfigureAwait(false);
            if (Checker.IsOrderly && cluster.NowMicros > startMicros + (3 * Second))
                cluster.PeerDirectory!.Faults = default;
            Checker.Require(cluster.NowMicros < startMicros + (60 * Second), "The replicas are not ready after a minute");
        }
        while (!(Replicas.All(IsReady) && cluster.Leader is not null && !faultTracker.IsMembershipChanging)
            && (Checker.IsOrderly || cluster.NowMicros < startMicros + (2 * Second)));
    }

    // Never completes after Cancel.
    private Task DelayAsync(long micros)
    {
        TaskCompletionSource completion = new();
        cluster.Events.ScheduleAfter(micros, () => _ = _isCanceled || completion.TrySetResult());
        return completion.Task;
    }

    // A new replica runs the newest build that is installed.
    private SimulatedNode? TryStartReplica(string? zone) => cluster.Nodes.Count >= NodesMax
        ? null
        : cluster.AddNodeInZone(Replicas.MaxBy(static node => node.Formats.Max.Machine)!.Formats, zone);

    private SimulatedNode[] Shuffle(IEnumerable<SimulatedNode> nodes) => [.. nodes.OrderBy(_ => _random.NextUInt64())];

    private Task ScaleAsync(int change)
    {
        for (int added = 0; added < change; added++)
            TryStartReplica(zone: null);
        return Task.WhenAll(Shuffle(Replicas).Take(-change).Select(RemoveAsync));
    }

    private async Task RollOutAsync(bool replaces)
    {
        foreach (SimulatedNode node in Shuffle(Replicas))
        {
            await (replaces ? ReplaceAsync(node) : restarter.RestartAsync(node, _random.Next(Second), FinishRequestsAsync)).ConfigureAwait(false);
            await WaitUntilAllAreReadyAsync().ConfigureAwait(false);
        }
    }

    private Task FinishRequestsAsync() => _random.Chance(0.6)
        ? Task.CompletedTask
        : workload.PauseAsync(_random.Next(_random.Chance(0.8) ? 2 * Second : 10 * Second));

    private async Task ReplaceAsync(SimulatedNode node)
    {
        if (node.IsRetired || (!Checker.IsOrderly && Replicas.Count() >= cluster.Options.Members + ExtraReplicasMax)
            || TryStartReplica(node.Zone) is not { } successor)
            return;
        await WaitUntilAllAreReadyAsync().ConfigureAwait(false);
        await RemoveAsync(node).ConfigureAwait(false);
        if (node.IsRetired && !successor.IsRetired)
            node.Successor = successor;
    }

    // The volume is deleted once the cluster tolerates that. If it does not, or too few replicas would remain, the replica starts again.
    private async Task RemoveAsync(SimulatedNode node)
    {
        if (Replicas.Count(other => other != node && other.IsUp && !other.IsShuttingDown) < cluster.Options.Voters
            || !await restarter.ShutDownAsync(node, FinishRequestsAsync).ConfigureAwait(false))
        {
            return;
        }
        for (int polls = 0; polls < 20; polls++)
        {
            await DelayAsync(PollMicros).ConfigureAwait(false);
            if (node.IsUp || node.IsRetired)
                return;
            if (Replicas.Count() > cluster.Options.Voters && faultTracker.TryMarkRetired(node))
            {
                Retire(node);
                return;
            }
        }
        startNode(node);
    }

    private void Retire(SimulatedNode node)
    {
        node.Retire();
        node.Successor = Replicas.Last();
    }

    // With a learner for each voter, orderly shutdowns never lose the quorum, even if the learners are slow. So no volume is kept.
    private async Task EvictAsync(int count)
    {
        if (!Checker.IsOrderly || cluster.Nodes.Count + count > NodesMax)
            return;
        await ScaleAsync(count).ConfigureAwait(false);
        await WaitUntilAllAreReadyAsync().ConfigureAwait(false);
        SimulatedNode[] evictedVoters = [.. Shuffle(Replicas.Where(node => faultTracker.IsVoter(node.Id))).Take(count)];
        (long pauseMicros, long spreadMicros) = (_random.Chance(0.5) ? 0 : 6 * Second, _random.Chance(0.5) ? 1 : 3 * Second);
        Task[] pauses = [.. Replicas.Where(node => pauseMicros > 0 && !faultTracker.IsVoter(node.Id)).Select(PauseAsync)];
        await Task.WhenAll(evictedVoters.Select(ShutDownAsync).Concat(pauses)).ConfigureAwait(false);

        async Task PauseAsync(SimulatedNode learner)
        {
            learner.Pause();
            await DelayAsync(pauseMicros - _random.Next(pauseMicros / 2)).ConfigureAwait(false);
            learner.Resume();
        }

        async Task ShutDownAsync(SimulatedNode voter)
        {
            await DelayAsync(_random.Next(spreadMicros)).ConfigureAwait(false);
            if (!await restarter.ShutDownAsync(voter).ConfigureAwait(false) || !Checker.IsOrderly)
                return;
            faultTracker.MarkRetired(voter);
            Retire(voter);
        }
    }

    // The replicas get SIGTERM moments apart, and take different times to drain. Each last write must succeed, and be in the last backup.
    private async Task StopAllAsync()
    {
        (long startMicros, long spreadMicros, long lastRevision) = (cluster.NowMicros, _random.Chance(0.5) ? 1 : Second / 2, 0);
        SimulatedNode[] replicas = [.. Replicas];
        await Task.WhenAll(replicas.Select(ShutDownAsync)).ConfigureAwait(false);
        Checker.Require(cluster.NowMicros - startMicros < GracefulRestarter.GraceMicros, "A full shutdown has taken the whole grace period");
        Checker.Require(!(workload.GetBackedUpRevision() < lastRevision), $"The last backup lacks the acknowledged revision {lastRevision}");
        foreach (SimulatedNode node in Shuffle(replicas))
        {
            await DelayAsync(_random.Next(Second / 2)).ConfigureAwait(false);
            startNode(node);
        }

        async Task ShutDownAsync(SimulatedNode node)
        {
            await DelayAsync(_random.Next(spreadMicros)).ConfigureAwait(false);
            await restarter.ShutDownAsync(node, _random.Chance(0.3) ? null : () => WriteLastAsync(node)).ConfigureAwait(false);
        }

        async Task WriteLastAsync(SimulatedNode node)
        {
            await workload.PauseAsync(_random.Next(_random.Chance(0.5) ? Second / 10 : 5 * Second)).ConfigureAwait(false);
            long? revision = null;
            // The scenario's clients may overload the member for a while.
            for (long endMicros = cluster.NowMicros + (10 * Second); revision is null && cluster.NowMicros < endMicros && node.IsWorking;)
            {
                revision = await workload.TryWriteAsync(node).ConfigureAwait(false);
                await workload.PauseAsync(revision is null ? Second / 10 : 0).ConfigureAwait(false);
            }
            Checker.Require(revision is not null, $"The last write of member {node.Id} has failed in a full shutdown");
            lastRevision = Math.Max(lastRevision, revision ?? 0);
        }
    }

    private async Task HangVoterAsync()
    {
        await ScaleAsync(Replicas.Count() > cluster.Options.Voters ? 0 : 1).ConfigureAwait(false);
        await WaitUntilAllAreReadyAsync().ConfigureAwait(false);
        if (Shuffle(Replicas.Where(node => faultTracker.IsVoter(node.Id) && node != cluster.Leader)) is not [var follower, ..])
            return;
        follower.Conditions.DiskHangs = true;
        // A hung disk shows only when something is written.
        for (int seconds = 0; seconds < 9 && cluster.Leader is { } leader && leader.Driver!.Status.Configuration.IsVoter(follower.Id); seconds++)
        {
            workload.FailRunOnError(workload.TryWriteAsync(leader));
            await DelayAsync(Second).ConfigureAwait(false);
        }
        follower.EndHang();
    }

    private async Task ProbeAsStrangerAsync(bool hasDiscovered)
    {
        // Such probes rightly delay a bootstrap, for up to a minute.
        if (hasDiscovered && cluster.Leader is null)
            return;
        Checker.MayReportConflict |= hasDiscovered;
        for (int probes = 0; probes < 10; probes++)
        {
            foreach (SimulatedNode node in cluster.Nodes)
                node.PeersTransport?.ReceiveProbe(SimulatedPeersTransport.CreateStrangerReport(node.Formats, hasDiscovered), static _ => { });
            await DelayAsync(1 + _random.Next(Second / 2)).ConfigureAwait(false);
        }
    }
}
