using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>The stores have a tight quota. A producer enqueues large items until it is refused, and only then do consumers start.</summary>
/// <remarks>
/// The consumers must drain the queue, and the store must accept writes again. An operator compacts a full store only if its history has no bound.
/// </remarks>
internal sealed class QuotaWorkload : FeatureWorkload
{
    private const string Queue = "~backlog";
    private const int QuotaBytes = 256 * 1024;
    private const int ItemBytes = 6 * 1024;
    private const long FillMicrosMax = 3 * Second;
    private const int DrainSecondsMax = 60;
    private const long Never = long.MaxValue;

    private static readonly WaitOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = TimeSpan.Zero };

    private readonly SimulatedApplication _app;
    private long _consumeAt = Never;
    private long _compactAt;
    private long _faultAt;
    private bool _hasFilled;

    public QuotaWorkload(SimulatedApplication app) => (_app, app.StoreQuotaBytes) = (app, QuotaBytes);

    public static void Draw(WorkloadPlan plan)
    {
        // The Progress property demands that puts succeed throughout the run.
        if (plan.Scenario.RequiresProgress)
            return;
        plan.Enable();
        (bool fills, long atMicros) = (plan.Random.Chance(0.75), Math.Max(QuotaScenarios.StartupMicros, plan.DrawTime()));
        plan.Add(atMicros, fills ? "fill" : "overwrite");
        // The store is full only briefly, so an erasure at a random time would seldom meet that.
        if (plan.Random.Chance(0.4))
            plan.AddKeyValue(Math.Min(atMicros + plan.Random.Next(Second), plan.Scenario.RunMicros - 1), "erase");
    }

    public override void Start(Replica replica) => replica.Services.Add(ConsumeAsync(replica));

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        // Earlier formats have no reserve for consumers.
        ["fill"] => _app.Monitor.Format < MachineFormat.Eighth ? Task.CompletedTask : FillAsync(replica, random),
        ["overwrite"] => OverwriteAsync(replica.Store, random),
        _ => throw UnknownAction(words),
    };

    public override void Poll()
    {
        _faultAt = _app.Monitor.Faults == FaultClasses.None ? _faultAt : _app.Now;
        foreach (Replica replica in _app.Replicas.Where(
            static candidate => candidate.Node.Machine is KeyValueStateMachine { Metadata.Alarms.Count: > 0 }))
            _app.Require(replica.Store.Status.WriteRefusal is not null, $"Member {replica.Node.Id} refuses writes, and does not report it.");
        if (_hasFilled && _app.Leader?.Store.Status.WriteRefusal is not null)
            _app.MarkExercised(ExercisedFeature.Quota);
        if (_app.Now < _compactAt || !_app.Cluster.Nodes.Any(_app.Monitor.IsFull) || _app.Leader is not { } leader)
            return;
        _compactAt = _app.Now + Second;
        _app.Workload.FailRunOnError(
            _app.TryAsync(
                leader,
                () => leader.Store.HistoryMonitor.Policy.ReadLimitBytes() > 0
                    ? Task.CompletedTask
                    : _app.Workload.Calls.CompactAsync(leader.Node, leader.Store.Status.Revision)));
    }

    public override Task FinishAsync() => _app.WaitUntilAsync(
        IsDrained, DrainSecondsMax, () => HasItems() ? "The queue that filled the store is not drained" : "The store still refuses writes");

    // The consumers stop next. If the store were still full or still filling, no member could serve the final writes.
    public override async Task SettleAfterDivergenceAsync()
    {
        for (long end = _app.Now + (DrainSecondsMax * Second); _app.Now < end && _consumeAt != Never && (_app.Now < _consumeAt || !IsDrained());)
            await _app.Workload.PauseAsync(ScenarioRunner.ClusterCheckIntervalMicros);
    }

    private static byte[] Incompressible(SplittableRandom random) => [.. Enumerable.Range(0, ItemBytes).Select(_ => (byte)random.Next(256))];

    private async Task FillAsync(Replica replica, SplittableRandom random)
    {
        _consumeAt = _app.Now + FillMicrosMax;
        try
        {
            for (int bytes = 0; _app.Now < _consumeAt; bytes += ItemBytes)
            {
                _app.Require(bytes <= 2 * QuotaBytes, $"The store has accepted {bytes} bytes, although its quota is {QuotaBytes}.");
                await replica.Store.Queues.EnqueueAsync(Queue, Incompressible(random));
            }
        }
        catch (RaftKvException full) when (full.Error == RaftKvError.NoSpace)
        {
            _app.MarkExercised(ExercisedFeature.Quota);
            (_hasFilled, _consumeAt) = (true, _app.Now + random.Next(4 * Second));
        }
    }

    // Writes more than the quota to one key. With the default history bound, the history must go before a write is refused.
    private async Task OverwriteAsync(KeyValueStore store, SplittableRandom random)
    {
        if (store.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes: 0) is not { } defaultBound)
            return;
        long start = _app.Now;
        await store.Records.ChangeAsync([defaultBound]);
        try
        {
            for (int bytes = 0; bytes < QuotaBytes; bytes += ItemBytes)
                await store.PutAsync(KeyRange.ToUtf8("~overwritten"), Incompressible(random));
        }
        catch (RaftKvException full) when (full.Error == RaftKvError.NoSpace)
        {
            bool mayTimeOut = _faultAt > start - Second || _app.Workload.StoreFeatures.HasFlag(StoreFeatures.TightMemoryBudget);
            _app.Require(mayTimeOut, $"A write was refused although only history fills the store: {full.Message}");
        }
    }

    private bool IsDrained() => _app.Leader is { } leader && !HasItems() && ((KeyValueStateMachine)leader.Node.Machine!).Metadata.Alarms.Count == 0;

    private bool HasItems()
    {
        (bool hasItems, KeyRange items) = (true, new QueueKeyLayout(Queue).Items.AllKeys);
        _app.Inspect(view => hasItems = view.Range(new() { Key = items.Start, RangeEnd = items.End!.Value, CountOnly = true }).Count > 0);
        return hasItems;
    }

    private async Task ConsumeAsync(Replica replica)
    {
        while (!replica.Stopping.IsCancellationRequested)
        {
            await replica.DelayAsync(500);
            if (_app.Now >= _consumeAt && HasItems())
                await _app.TryAsync(replica, DrainAsync);
        }

        async Task DrainAsync()
        {
            while (await replica.Store.Queues.TakeAsync(Queue, Options) is { } item)
            {
                await using (item)
                    await item.CompleteAsync();
            }
        }
    }
}
