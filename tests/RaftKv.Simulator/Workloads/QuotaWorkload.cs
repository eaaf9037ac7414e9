using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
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

    private static readonly WaitOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = TimeSpan.Zero };

    private readonly SimulatedApplication _app;
    private long _consumeAt = long.MaxValue;
    private long _compactAt;

    public QuotaWorkload(SimulatedApplication app) => (_app, app.StoreBytesMax) = (app, QuotaBytes);

    public static void Draw(WorkloadPlan plan)
    {
        // The Progress property demands that puts succeed throughout the run.
        if (plan.Scenario.DemandsProgress)
            return;
        plan.Enable();
        plan.Repeat(1, "fill");
    }

    public override void Start(Replica replica) => replica.Services.Add(ConsumeAsync(replica));

    public override async Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["fill"])
            throw Unknown(words);
        // Earlier formats have no reserve for consumers.
        if (_app.Monitor.Format < MachineFormat.Eighth)
            return;
        _consumeAt = _app.Now + FillMicrosMax;
        try
        {
            for (int bytes = 0; _app.Now < _consumeAt; bytes += ItemBytes)
            {
                _app.Require(bytes <= 2 * QuotaBytes, $"The store has accepted {bytes} bytes, although its quota is {QuotaBytes}.");
                await replica.Store.Queues.EnqueueAsync(Queue, Enumerable.Range(0, ItemBytes).Select(_ => (byte)random.Next(256)).ToArray());
            }
        }
        catch (RaftKvException full) when (full.Error == RaftKvError.NoSpace)
        {
            _app.Exercised(Feature.Quota);
            _consumeAt = _app.Now + random.Next(Second);
        }
    }

    public override void Poll()
    {
        foreach (Replica replica in _app.Replicas.Where(static one => one.Node.Machine is KeyValueStateMachine { Alarms.Count: > 0 }))
            _app.Require(replica.Store.Status.WriteRefusal is not null, $"Member {replica.Node.Id} refuses writes, and does not report it.");
        if (_app.Now < _compactAt || !_app.Cluster.Nodes.Any(_app.Monitor.IsFull) || _app.Leader is not { } leader)
            return;
        _compactAt = _app.Now + Second;
        _app.Workload.Guard(_app.TryAsync(leader, () => leader.Store.History.Policy.ReadBound() > 0
            ? Task.CompletedTask
            : _app.Workload.CompactAsync(leader.Node, leader.Store.Status.Revision)));
    }

    public override Task FinishAsync() => _app.UntilAsync(
        () => _app.Leader is { } leader && !HasItems() && ((KeyValueStateMachine)leader.Node.Machine!).Alarms.Count == 0,
        60,
        () => HasItems() ? "The queue that filled the store is not drained" : "The store still refuses writes");

    private bool HasItems()
    {
        (bool hasItems, KeyRange items) = (true, new QueueKeys(Queue).Items.All);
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
