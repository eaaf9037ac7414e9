using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Application;

/// <summary>Runs a scenario's feature workloads in every member's process.</summary>
/// <remarks>
/// The step <c>app name on</c> creates a workload, and <c>app name action</c> runs one of its actions. Once a member's state has been silently
/// corrupted, the workloads keep running but their checks are off, because a replica may have acted on a wrong response.
/// </remarks>
internal sealed class SimulatedApplication(KeyValueWorkload workload, WorkloadKind[] kinds, FeatureCoverage? coverage) : IApplicationWorkload
{
    private const long FinishMicrosMax = 400 * FeatureWorkload.Second;

    // The key-value workload's own leases are shorter, and must expire without help.
    private const long RevokedMillisMin = 10_000;

    private readonly SortedDictionary<string, FeatureWorkload> _features = new(StringComparer.Ordinal);
    private readonly SortedDictionary<NodeId, Replica> _replicas = [];
    private readonly List<string> _actions = [];
    private readonly HashSet<FeatureWorkload> _judgedFeatures = [];
    private readonly int _threadId = Environment.CurrentManagedThreadId;
    private long? _deadline;
    private bool _isFinished;

    public long StoreQuotaBytes { get; set; }

    public TimeSpan? RequestTimeout { get; set; }

    public long? MemoryBudgetBytes { get; set; }

    /// <summary>Whether <see cref="Replica.DecoratedStore"/> has a decorator.</summary>
    public bool DecoratesWorkloads { get; set; }

    public ThrowSchedule? DecoratorThrows => Cluster.Options.ApplicationFaults?.Decorators;

    public KeyValueWorkload Workload => workload;

    public SimulatedCluster Cluster => workload.Cluster;

    public FaultMonitor Monitor => field ??= new FaultMonitor(workload, () => DecoratesWorkloads ? DecoratorThrows?.LastThrownAtMicros : null);

    public long Now => workload.VirtualNowMicros;

    /// <summary>The replicas that are running and not paused.</summary>
    public IEnumerable<Replica> Replicas => _replicas.Values.Where(static replica => replica.IsRunning);

    public Replica? Leader => Replicas.FirstOrDefault(replica => replica.Node == Cluster.Leader);

    public async Task RunClientActionAsync(string[] words, SimulatedNode node, SplittableRandom random)
    {
        WorkloadKind kind = Array.Find(kinds, kind => kind.Name == words[0]) ?? throw new FormatException($"'{words[0]}' is not a workload.");
        if (words is [_, "on", .. var settings])
        {
            _features[kind.Name] = kind.Create(this, settings);
        }
        else if (_features.TryGetValue(kind.Name, out FeatureWorkload? feature) && _replicas.TryGetValue(node.Id, out Replica? replica))
        {
            _actions.Add(kind.Name);
            if (await TryAsync(replica, () => feature.ActAsync(words[1..], replica, random)))
                MarkJudged(feature);
            _actions.Remove(kind.Name);
        }
    }

    public void ObserveCluster(string? fault)
    {
        if (coverage is not null && Cluster.FeatureExercised is null)
        {
            coverage.BeginRun();
            Cluster.FeatureExercised = feature => coverage.Add(feature, Now);
        }
        Monitor.Poll(fault?.Split(' ')[0]);
        coverage?.Add(Monitor.Faults, Now);
        if (IsRecent(Cluster.Options.ApplicationFaults?.LastObserverThrowMicros))
            coverage?.Add(FaultClasses.Observers, Now);
        if (Now > _deadline)
            throw new SimulationException($"The workloads have not finished {FinishMicrosMax / FeatureWorkload.Second} s after the last fault.");
        if (_features.Count == 0 || _isFinished)
            return;
        foreach (SimulatedNode node in Cluster.Nodes.Where(
            static node => node is { IsWorking: true, IsPaused: false, IsShuttingDown: false, IsWitness: false }))
        {
            if (_replicas.GetValueOrDefault(node.Id) is not { IsAlive: true })
                Start(node);
        }
        foreach (FeatureWorkload feature in _features.Values)
            feature.Poll();
    }

    public Task StopBackgroundWorkAsync(SimulatedNode node) =>
        _replicas.GetValueOrDefault(node.Id) is { IsAlive: true } replica ? replica.StopAsync() : Task.CompletedTask;

    public async Task FinishAfterFaultsAsync()
    {
        if (_features.Count == 0)
            return;
        _deadline = Now + FinishMicrosMax;
        await WaitUntilAsync(() => _actions.Count == 0, 90, () => $"Calls of {string.Join(", ", _actions.Distinct())} have not ended");
        // A member that stays down can keep the cluster on the first format, which has no leases.
        if (!workload.HasAnyMemberEverDiverged && Monitor.Format >= MachineFormat.Second)
            await Task.WhenAll(_features.Values.Select(static feature => feature.FinishAsync()));
        if (workload.HasAnyMemberEverDiverged)
            await Task.WhenAll(_features.Values.Select(static feature => feature.SettleAfterDivergenceAsync()));
        else
            Cluster.ActiveCheckers.UnionWith(_judgedFeatures.Select(static feature => feature.GetType()));
        _isFinished = true;
        await Task.WhenAll(Replicas.Select(replica => TryAsync(replica, replica.StopAsync)));
        await WaitUntilAsync(() => Replicas.All(static replica => replica.HasStopped), 30, () => "A scheduler or worker has not stopped");
        workload.FailRunOnError(RevokeLongLeasesAsync());
        await workload.PauseAsync(1);
        _deadline = null;
    }

    public async Task CheckRestoredAsync(KeyValueStore restored)
    {
        foreach (FeatureWorkload feature in _features.Values)
            await feature.CheckRestoredAsync(restored);
    }

    /// <summary>Records that an operation of a feature has taken effect.</summary>
    public void MarkExercised(ExercisedFeature feature)
    {
        if (Environment.CurrentManagedThreadId != _threadId)
            Cluster.FirstViolation ??= new SimulationException($"{feature} has left the simulation's thread:\n{Environment.StackTrace}");
        Cluster.FeatureExercised?.Invoke(feature);
    }

    /// <summary>Records that a workload has had something to check. That counts only if no divergence turns the checks off.</summary>
    public void MarkJudged(FeatureWorkload feature) => _judgedFeatures.Add(feature);

    /// <summary>Fails the run after the current event. It does not throw, because the product catches the exceptions of handlers.</summary>
    public void Fail(string violation)
    {
        if (!workload.HasAnyMemberEverDiverged)
            Cluster.FirstViolation ??= new SimulationException(violation);
    }

    public void Require(bool condition, string violation)
    {
        if (!condition)
            Fail(violation);
    }

    /// <summary>Whether every call since a time had to succeed: the cluster was healthy, and the scenario has no limit that rejects calls.</summary>
    public bool MustServeSince(long micros) =>
        Monitor.IsHealthySince(micros) && StoreQuotaBytes == 0
        && (workload.StoreFeatures & (StoreFeatures.FewSessions | StoreFeatures.TightMemoryBudget)) == 0;

    /// <summary>Puts a store behind a new decorator, if the scenario has steps that could make it throw.</summary>
    public IKeyValueStore Decorate(SimulatedNode node, KeyValueStore store, Action<long, bool>? onRenewal = null) =>
        DecoratorThrows is { } schedule
            ? new ThrowingDecorator(store, schedule, Cluster.Random.Fork($"decorator {node.Id} {node.BootNumber}")) { OnRenewal = onRenewal }
            : store;

    /// <summary>Returns a random running replica, or the given one if there is none.</summary>
    public Replica Pick(Replica fallback, SplittableRandom random) =>
        Replicas.ToArray() is { Length: > 0 } running ? running[random.Next(running.Length)] : fallback;

    /// <summary>Runs a call in a process. Returns false if the store failed the call, or if the process is paused or ends.</summary>
    public async Task<bool> TryAsync(Replica replica, Func<Task> call)
    {
        if (!replica.IsRunning)
            return false;
        Task task = CallAsync();
        if (replica.IsAlive)
            await KeyValueWorkload.WaitForTaskOrProcessExitAsync(task, replica.Node);
        if (task.Exception?.InnerException is { } failure)
            Cluster.TraceLine?.Invoke($"{Now,10} n{replica.Node.Id} fails a call: {failure.Message}");
        bool isAborted = replica.Aborting.IsCancellationRequested;
        if ((task.IsCanceled && !isAborted) || task.Exception?.InnerException is not (null or RaftKvException or ObjectDisposedException))
            Fail($"A call on member {replica.Node.Id} ended as {task.Status}: {task.Exception?.InnerException}");
        return task.IsCompletedSuccessfully;

        async Task CallAsync()
        {
            try
            {
                await call();
            }
            catch (Exception thrown) when (DecoratorThrows?.HasThrown(thrown) == true)
            {
                throw new RaftKvException($"A decorator threw {thrown.GetType().Name}.", WriteOutcome.Unknown);
            }
        }
    }

    /// <summary>Repeats a call on the leader until it succeeds. The deadline of the final checks bounds the attempts.</summary>
    public async Task RetryAsync(Func<Replica, Task> call)
    {
        while (Leader is not { } leader || !await TryAsync(leader, () => call(leader)))
            await workload.PauseAsync(ScenarioRunner.ClusterCheckIntervalMicros);
    }

    /// <summary>Reads the keys under a prefix with a linearizable read.</summary>
    public async Task<IReadOnlyList<KeyValue>> ReadAsync(string prefix)
    {
        IReadOnlyList<KeyValue> found = [];
        await RetryAsync(async leader => found = (await leader.Store.RangeAsync(KeyRange.Prefix(prefix))).Items);
        return found;
    }

    /// <summary>Waits for a condition, and fails the run if it takes too long.</summary>
    public async Task WaitUntilAsync(Func<bool> condition, int secondsMax, Func<string> violation)
    {
        for (long end = Now + (secondsMax * FeatureWorkload.Second); !workload.HasAnyMemberEverDiverged && !condition();)
        {
            if (Now > end)
                Fail($"{violation()} {secondsMax} s after the last fault.");
            await workload.PauseAsync(ScenarioRunner.ClusterCheckIntervalMicros);
        }
    }

    /// <summary>Reads the newest state of any undamaged member directly, without a request. Does nothing if no such member is running.</summary>
    public void Inspect(Action<MvccReadTransaction> read)
    {
        if (workload.TrustedMembers().MaxBy(static node => node.Machine!.Applied.Index.Value)?.Machine is not KeyValueStateMachine machine)
            return;
        try
        {
            using MvccReadTransaction view = machine.Store.BeginRead();
            read(view);
        }
        catch (StorageException failure)
        {
            // An injected disk fault has hit the read. The member's own checks decide whether that is excused.
            Cluster.TraceLine?.Invoke($"{Now,10} a store cannot be inspected: {failure.Message}");
        }
    }

    private bool IsRecent(long? micros) => micros >= Math.Max(0, Now - ScenarioRunner.ClusterCheckIntervalMicros);

    private void Start(SimulatedNode node)
    {
        KeyValueStore store = workload.StoreOf(node);
        Replica replica = new(node, store) { DecoratedStore = DecoratesWorkloads ? Decorate(node, store) : store };
        _replicas[node.Id] = replica;
        foreach (FeatureWorkload feature in _features.Values.Where(_ => replica.IsAlive))
            feature.Start(replica);
    }

    // A run ends only when all leases are gone, and some of the workloads' leases last for days. The loop ends with the run.
    private async Task RevokeLongLeasesAsync()
    {
        while (true)
        {
            List<long> leases = [];
            Inspect(view =>
                leases = [.. from entry in LeaseRecord.ReadAll(view) where entry.Record?.TimeToLiveMillis >= RevokedMillisMin select entry.Id]);
            if (Cluster.Leader is { IsWorking: true } node && new Replica(node, workload.StoreOf(node)) is var leader)
                await Task.WhenAll(leases.Select(lease => TryAsync(leader, async () => await leader.Store.RevokeLeaseAsync(lease))));
            await workload.PauseAsync(FeatureWorkload.Second);
        }
    }
}
