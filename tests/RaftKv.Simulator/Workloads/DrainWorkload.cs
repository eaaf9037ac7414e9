using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Hosting.Queues;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Quick handlers without writes drain backlogs, so their completions travel with claims. The handlers never fail, but some lose their claim or the
/// next claim's lease just before they return.
/// </summary>
internal sealed class DrainWorkload : FeatureWorkload
{
    private const string Queue = "~drain";

    private static readonly JsonTypeInfo<int> IntType = JsonSerializerOptions.Default.GetTypeInfo<int>();
    private static readonly QueueKeyLayout Keys = new(Queue);

    private readonly SimulatedApplication _app;
    private readonly SplittableRandom _random;
    private readonly QueueHandlerOptions _options;
    private readonly List<string> _acknowledgedIds = [];
    private readonly List<Delivery> _deliveries = [];

    public DrainWorkload(SimulatedApplication app)
    {
        _app = app;
        _random = app.Cluster.Random.Fork("drains");
        // No other workload has this time to live, so none reuses a lease that this one revokes.
        _options = new() { ConcurrencyMax = _random.Chance(0.4) ? 1 : 2 + _random.Next(3), AttemptsMax = 3, TimeToLive = TimeSpan.FromSeconds(2.1) };
    }

    public static void Draw(WorkloadPlan plan)
    {
        if (plan.Random.Chance(0.5))
            return;
        plan.Enable();
        plan.Repeat(2 + plan.Random.Next(3), "backlog");
    }

    public override void Start(Replica replica)
    {
        InterruptionRecorder logger = new(this, replica, new ServiceLogger(_app, replica));
        replica.Services.Add(new QueueWorker<int>(replica.Store, Queue, IntType, _options, (item, _) => HandleAsync(replica, item), logger)
            .RunAsync(replica.Stopping, replica.Aborting));
    }

    public override async Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["backlog"])
            throw UnknownAction(words);
        (string Id, Operation Operation)[] items = await Task.WhenAll(
            Enumerable.Range(0, 12 + random.Next(20)).Select(number => replica.Store.Queues.PrepareScheduleAsync(Queue, number, IntType).AsTask()));
        await replica.Store.TransactAsync(Transaction.Always([.. items.Select(static item => item.Operation)]));
        _acknowledgedIds.AddRange(items.Select(static item => item.Id));
        if (!random.Chance(0.3))
            return;
        await replica.Store.Queues.PauseAsync(Queue);
        await replica.Store.Queues.ResumeAsync(Queue);
    }

    public override async Task FinishAsync()
    {
        IReadOnlyList<KeyValue> stored = await _app.ReadAsync($"{Queue}/");
        for (long end = _app.Now + (60 * Second); IdsIn(Keys.Items).Except(IdsIn(Keys.DeadLetters)).Any(); stored = await _app.ReadAsync($"{Queue}/"))
        {
            _app.Require(_app.Now < end, "The backlog is not drained a minute after the last fault.");
            await _app.RetryAsync(static leader => leader.Store.Queues.ResumeAsync(Queue).AsTask());
            await _app.Workload.PauseAsync(Second / 2);
        }
        foreach (string id in _acknowledgedIds.Except(IdsIn(Keys.DeadLetters)))
            _app.Require(LastDeliveryOf(id) is { HasLostClaim: false }, $"Item {id} is gone, but no handler that held it has completed it.");
        await _app.WaitUntilAsync(
            () => !_deliveries.Exists(IsRepeatedSilently), 30,
            () => $"Item {_deliveries.Find(IsRepeatedSilently)!.Id} was delivered again, and its handler has reported no interruption");

        IEnumerable<string> IdsIn(QueueKeyLayout.KeyFolder folder) => stored.Select(pair => folder.FindId(pair.Key.Span)).OfType<string>();
    }

    private Delivery? LastDeliveryOf(string id) => _deliveries.Where(other => other.Id == id).MaxBy(static other => other.FencingToken);

    private bool IsRepeatedSilently(Delivery delivery) =>
        delivery is { InterruptedAtRevision: null, Replica: { IsAlive: true, Stopping.IsCancellationRequested: false } }
        && LastDeliveryOf(delivery.Id) != delivery;

    private async Task HandleAsync(Replica replica, QueueDelivery<int> item)
    {
        _app.MarkExercised(ExercisedFeature.Queues);
        _app.Require(item.PreviousReason is null, $"Item {item.Id} has failed, although its handler has not: {item.PreviousReason}");
        Delivery? previous = _deliveries.FindLast(other => other.Replica == replica);
        if (_options.ConcurrencyMax == 1 && previous is { InterruptedAtRevision: { } revision } && _app.MustServeSince(previous.StartMicros))
            _app.Require(item.FencingToken > revision, $"The only handler claimed item {item.Id} with a completion that failed.");
        Delivery delivery = new(replica, item.Id, item.FencingToken, _app.Now);
        _deliveries.Add(delivery);
        await _app.TryAsync(replica, async () =>
        {
            delivery.LeaseId = (await replica.Store.GetAsync(Keys.Claims.Key(item.Id), new ReadOptions { Serializable = true }))
                is { } claim && claim.ModRevision == item.FencingToken ? claim.Lease : null;
            if (_random.Chance(0.05))
                await replica.DelayAsync(1 + _random.Next(20));
            else if (_random.Chance(0.04))
                delivery.HasLostClaim = await replica.Store.Queues.RetryNowAsync(Queue, item.Id);
            else if (_random.Chance(0.03) && previous?.LeaseId is { } spareLeaseId)
                await replica.Store.Leases.RevokeAsync(spareLeaseId);
        });
    }

    private sealed record Delivery(Replica Replica, string Id, long FencingToken, long StartMicros)
    {
        public long? LeaseId { get; set; }

        public bool HasLostClaim { get; set; }

        /// <summary>The replica's revision when it logged that the completion was not confirmed.</summary>
        public long? InterruptedAtRevision { get; set; }
    }

    private sealed class InterruptionRecorder(DrainWorkload workload, Replica replica, ILogger inner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id is 146 or 332 && state is IReadOnlyList<KeyValuePair<string, object?>> fields)
            {
                object? id = fields.First(static entry => entry.Key == "Item").Value;
                foreach (Delivery delivery in workload._deliveries.Where(delivery => delivery.Replica == replica && delivery.Id.Equals(id)))
                    delivery.InterruptedAtRevision ??= replica.Store.Status.Revision;
            }
            inner.Log(logLevel, eventId, state, exception, formatter);
        }
    }
}
