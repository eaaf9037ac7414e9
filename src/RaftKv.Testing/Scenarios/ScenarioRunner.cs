using System.Globalization;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Runs a scenario on a simulated cluster. It first injects the faults and checks safety continuously. It then heals them and checks liveness
/// (<see cref="LivenessChecker"/>).
/// </summary>
internal sealed class ScenarioRunner : IDisposable
{
    /// <summary>The virtual time between two checks of the whole cluster.</summary>
    public const long ClusterCheckIntervalMicros = 100_000;

    private const long ShortLogBytes = 4 * 1024;
    private const long LongLogBytes = 1024 * 1024;

    private readonly Scenario _scenario;
    private readonly Workload _workload;
    private readonly FaultTracker _faultTracker;
    private readonly FaultInjector _faultInjector;
    private readonly SplittableRandom _random;
    private readonly SortedSet<string> _busyClients = new(StringComparer.Ordinal);
    private readonly SortedDictionary<NodeId, IStateMachine> _machines = [];
    private ProgressUnderFaultsChecker? _progressChecker;
    private Exception? _firstTaskFailure;
    private long _actionCount;

    public ScenarioRunner(Scenario scenario, Workload workload, Action<string>? traceLine)
    {
        _scenario = scenario;
        _workload = workload;
        _random = new SplittableRandom(scenario.Seed).Fork("run");
        workload.AttachRunner(this);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = scenario.Seed,
            Members = scenario.Members,
            Peers = scenario.Peers,
            Voters = scenario.Peers?.Voters ?? 0,
            LeaseReads = scenario.LeaseReads,
            HasLogReserve = scenario.HasLogReserve,
            OpenMachine = OpenStateMachine,
            UsesCustomLogStores = scenario.StoreFeatures.HasFlag(StoreFeatures.LogStores),
            Formats = workload.FormatsOfBuild(scenario.Build),
            AttestationTicks = scenario.AttestationTicks,
            RaisesFormat = !scenario.HoldsFormat,
            EntryWindowBytes = scenario.EntryWindowBytes,
            ExtraGroupCount = scenario.ExtraGroupCount,
            PlacesGroups = scenario.Steps.Any(static step => GroupPlacementWorkload.IsStep(step.Words)),
            ApplicationFaults = scenario.Steps.Any(static step => ApplicationFaults.IsStep(step.Words))
                ? new ApplicationFaults(new SplittableRandom(scenario.Seed).Fork("exceptions"), () => Cluster?.NowMicros ?? 0)
                : null,
            ReleaseEntriesMin = 8,
            RequestTicks = (int)Math.Max(50, SlowDiskTimeoutMicros / 100_000),
            // With a short log, a member that misses a few writes needs a snapshot. With a long log, every returning member can catch up from the
            // log.
            LogBytesKeptMax = _random.Chance(0.4) || scenario.RequiresProgress ? ShortLogBytes : LongLogBytes,
        })
        {
            TraceLine = traceLine,
            OnBatchApplied = CheckNodeState,
        };
        _faultTracker = new FaultTracker(Cluster) { AllowsUnsettledDamage = scenario.AllowsUnsettledDamage };
        Cluster.Network.MaySendSnapshot = _faultTracker.MaySendSnapshot;
        _faultInjector = new FaultInjector(Cluster, _faultTracker, workload.CreateHooks())
        {
            OnPowerCutDuringInstall = member => _progressChecker?.MarkFaulty(member),
        };
        new UnexpectedFailureChecker(Cluster, _faultTracker, _faultInjector).SubscribeToClusterEvents();
        Placement = Cluster.Options.PlacesGroups ? new GroupPlacementWorkload(Cluster, RestartAfterPowerFailure) : null;
    }

    /// <summary>Null unless the scenario places groups.</summary>
    public GroupPlacementWorkload? Placement { get; }

    public SimulatedCluster Cluster { get; }

    public StoreFeatures StoreFeatures => _scenario.StoreFeatures;

    public bool UsesPeers => _scenario.Peers is not null;

    public long CacheBytes => _scenario.CacheBytes;

    /// <summary>A request timeout that is long enough for the scenario's slow flushes.</summary>
    public long SlowDiskTimeoutMicros => 5 * _scenario.FlushMicrosMax;

    public bool HasAnyMemberEverDiverged => Cluster.Nodes.Any(node => _faultTracker.DivergenceChangeCount(node.Id) > 0);

    public void Dispose()
    {
        Cluster.Options.ApplicationFaults?.Dispose();
        foreach ((NodeId member, IStateMachine machine) in _machines)
            _workload.Close(member, machine);
    }

    /// <summary>Whether a member's stored state was damaged.</summary>
    public bool IsDamaged(SimulatedNode node) => _faultTracker.IsDamaged(node.Id);

    /// <inheritdoc cref="ProgressUnderFaultsChecker.OnDamageFound"/>
    public void OnDamageFound(SimulatedNode node, Func<bool> isRepaired) => _progressChecker?.OnDamageFound(node, isRepaired);

    /// <summary>Lets virtual time pass.</summary>
    public Task DelayAsync(long micros)
    {
        TaskCompletionSource delayCompletion = new();
        Cluster.Events.ScheduleAfter(micros, delayCompletion.SetResult);
        return delayCompletion.Task;
    }

    /// <summary>Starts tracking whether a member's responses can be trusted.</summary>
    public ResponseTrustTracker CreateTrustTracker(SimulatedNode node) => new(_faultTracker, node);

    /// <summary>Runs the scenario to its end, or to the first violation.</summary>
    public ScenarioResult Execute()
    {
        string? failure = null;
        SynchronizationContext? previousContext = SynchronizationContext.Current;
        // Without a synchronization context, continuations run inline on this thread, which keeps the run deterministic.
        SynchronizationContext.SetSynchronizationContext(null);
        if (_workload.RunsOnOneThread)
            Cluster.Events.BindToCurrentThread();
        try
        {
            RunSafetyPhase();
            // Observers may go on throwing, because progress must not depend on them.
            Cluster.Options.ApplicationFaults?.Decorators.End();
            new LivenessChecker(this, _scenario, _workload, _faultTracker, _faultInjector, _random).HealAndVerifyConvergence();
            failure = FormatViolations(_workload.Judge());
        }
        catch (Exception e)
        {
            // Any exception from a user's checks fails the seed.
            Exception? cause = e;
            while (cause is SimulationException)
                cause = cause.InnerException;
            failure = cause is null ? e.Message : $"{e.Message}\n{cause}";
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(previousContext);
        }
        return new ScenarioResult
        {
            Scenario = _scenario,
            Failure = failure,
            IsUndecided = _workload.IsUndecided,
            TraceHash = Cluster.Trace.Value,
            SimulatedMicros = Cluster.NowMicros,
            Actions = _actionCount,
            Commands = Cluster.InvariantChecker.AppliedCommandCount,
            ReadShortcuts = Cluster.ReadShortcuts.Count,
            DurabilityReports = Cluster.DurabilityReports.Count,
            ActiveCheckers = Cluster.ActiveCheckers,
        };
    }

    /// <summary>Stops a node permanently.</summary>
    public void StopNodePermanently(SimulatedNode node)
    {
        node.Crash();
        if (_machines.Remove(node.Id, out IStateMachine? machine))
            _workload.Close(node.Id, machine);
    }

    private static string? FormatViolations(IReadOnlyList<string> violations) => violations.Count == 0
        ? null
        : string.Join('\n', violations.Take(5).Append(violations.Count > 5 ? $"and {violations.Count - 5} more" : "")).TrimEnd();

    private void RunSafetyPhase()
    {
        foreach (ScenarioStep step in _scenario.Steps)
            Cluster.Events.ScheduleAfter(step.AtMicros, () => RunStep(step));
        _progressChecker = _scenario.RequiresProgress ? new ProgressUnderFaultsChecker(this, _scenario, _workload) : null;
        _progressChecker?.StartClients();
        for (long atMicros = 0; atMicros < _scenario.RunMicros; atMicros += ClusterCheckIntervalMicros)
        {
            AdvanceTime(Math.Min(ClusterCheckIntervalMicros, _scenario.RunMicros - atMicros));
            _progressChecker?.CheckProgress();
        }
        _progressChecker?.RunFinalRequestsAndRepairs();
        if (_faultInjector.Deployment is { } deployment)
        {
            deployment.EnqueueFinalCheck();
            while (deployment.IsBusy)
                AdvanceTime(ClusterCheckIntervalMicros);
            deployment.Cancel();
        }
        // Discovery bootstraps with the newest library format.
        LogFormat initialFormat = Cluster.Options.Formats.Min;
        if (_scenario.HoldsFormat && !_faultInjector.WasFormatActivationRequested
            && Cluster.InvariantChecker.NewestSeenFormat is var format
            && (format.Machine != initialFormat.Machine || (format.Library != initialFormat.Library && !UsesPeers)))
        {
            throw new SimulationException(
                $"Seed {_scenario.Seed}: log format {Cluster.InvariantChecker.NewestSeenFormat} is in use, although it was never activated.");
        }
    }

    /// <summary>Advances virtual time, and throws if a guarded task has failed.</summary>
    public void AdvanceTime(long micros)
    {
        Cluster.Run(micros);
        // Closing the store ends the watches on a replica that never restarts.
        foreach (SimulatedNode node in Cluster.Nodes.Where(node => node.IsRetired && _machines.ContainsKey(node.Id)))
            StopNodePermanently(node);
        _workload.ObserveCluster(fault: null);
        _faultInjector.Deployment?.Checker.Poll();
        if (_firstTaskFailure is not null)
            throw new SimulationException($"Seed {_scenario.Seed}: {_firstTaskFailure.Message}", _firstTaskFailure);
    }

    private void RunStep(ScenarioStep step)
    {
        if (!step.IsAction)
        {
            Cluster.TraceLine?.Invoke($"{Cluster.NowMicros,10} {step.Words}");
            // The checkers are not told of this step, so that it excuses no failure or delay.
            if (ApplicationFaults.IsStep(step.Words))
            {
                Cluster.Options.ApplicationFaults!.RunStep(step.Words);
                return;
            }
            if (GroupPlacementWorkload.IsStep(step.Words))
            {
                Placement!.RunStep(step.Words);
                return;
            }
            // Resolve the leader only once, because the fault may depose it.
            string faultStep = ReplaceLeaderPlaceholder(step.Words);
            _faultInjector.RunStep(faultStep);
            _progressChecker?.RecordStep(faultStep);
            _workload.ObserveCluster(faultStep);
            return;
        }
        string[] words = step.Words.Split(' ', 4, StringSplitOptions.RemoveEmptyEntries);
        SimulatedNode node = Cluster.NodeOrSuccessor(long.Parse(ReplaceLeaderPlaceholder(words[2]), CultureInfo.InvariantCulture));
        _progressChecker?.RecordStep(node, words[3]);
        if (node.IsWorking && _busyClients.Add(words[1]))
            FailRunOnError(RunClientActionAsync(words[1], node, words[3], new SplittableRandom(_scenario.Seed).Fork(step.Words)));
    }

    private void RestartAfterPowerFailure(NodeId member)
    {
        RunStep(new ScenarioStep(Cluster.NowMicros, $"crash {member}"));
        RunStep(new ScenarioStep(Cluster.NowMicros, $"start {member}"));
    }

    private string ReplaceLeaderPlaceholder(string stepText) =>
        stepText.Replace("leader", (Cluster.Leader ?? Cluster.Nodes[0]).Id.Value.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);

    private async Task RunClientActionAsync(string client, SimulatedNode node, string actionText, SplittableRandom random)
    {
        _actionCount++;
        Cluster.TraceLine?.Invoke($"{Cluster.NowMicros,10} {client} at n{node.Id}: {actionText}");
        await _workload.ActAsync(client, node, actionText, random).ConfigureAwait(false);
        Cluster.TraceLine?.Invoke($"{Cluster.NowMicros,10} {client} ends: {actionText}");
        _busyClients.Remove(client);
    }

    /// <summary>Fails the run if the task throws.</summary>
    /// <remarks>This must not await the task. .NET runs only a task's first await inline, and sends later ones to the real thread pool.</remarks>
    public void FailRunOnError(Task task) => _ = task.ContinueWith(
        completed =>
        {
            try
            {
                completed.GetAwaiter().GetResult();
            }
            catch (Exception e)
            {
                _firstTaskFailure ??= e;
            }
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    // A diverged member's state may violate the invariants until it is rebuilt.
    private void CheckNodeState(SimulatedNode node)
    {
        if (!_faultTracker.IsDiverged(node.Id))
            _workload.Check(node);
        if (!node.IsWitness && !IsDamaged(node) && _faultTracker.DivergenceChangeCount(node.Id) == 0)
            _workload.OnIntactBatchApplied(node);
    }

    private IStateMachine OpenStateMachine(NodeId member, IStorageDirectory directory)
    {
        if (_machines.Remove(member, out IStateMachine? previousMachine))
            _workload.Close(member, previousMachine);
        return _machines[member] = _workload.Open(member, directory);
    }
}
