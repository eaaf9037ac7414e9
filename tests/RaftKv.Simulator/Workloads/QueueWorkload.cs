using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Hosting.Queues;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using static RaftKv.Simulator.Workloads.QueueLedger;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Every replica runs the production queue worker. Producers enqueue items together with other writes, some with a delay. Handlers take time and
/// throw, and dead letters are requeued. <see cref="QueueLedger"/> has the checks.
/// </summary>
internal sealed class QueueWorkload : FeatureWorkload
{
    private static readonly JsonTypeInfo<int> Number = (JsonTypeInfo<int>)JsonSerializerOptions.Default.GetTypeInfo(typeof(int));

    private readonly SimulatedApplication _app;
    private readonly SplittableRandom _random;
    private readonly QueueHandlerOptions _options;
    private readonly QueueLedger _ledger;

    public QueueWorkload(SimulatedApplication app)
    {
        (_app, _random) = (app, app.Cluster.Random.Fork("queues"));
        _options = new QueueHandlerOptions
        {
            ConcurrencyMax = 1 + _random.Next(2),
            AttemptsMax = 1 + _random.Next(3),
            RetryDelay = TimeSpan.FromMilliseconds(_random.Chance(0.2) ? 0 : 300),
            TimeToLive = TimeSpan.FromSeconds(2),
        };
        _ledger = new QueueLedger(app, _options);
    }

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        if (plan.Random.Chance(0.3))
            plan.Add(Second, "park");
        plan.Repeat(6 + plan.Random.Next(14), "enqueue");
        plan.Repeat(plan.Random.Next(3), "requeue");
    }

    public override void Start(Replica replica) => replica.Services.Add(
        new QueueWorker<int>(replica.Store, Queue, Number, _options, (item, _) => HandleAsync(replica, item), new ServiceLogger(_app, replica))
            .RunAsync(replica.Stopping, replica.Aborting));

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        // Items that never become due fill the first page of claims, so that every search has to skip and bisect.
        ["park"] => Task.WhenAll(Enumerable.Range(0, 20).Select(_ => EnqueueAsync(replica.Store, Parked, random))),
        ["enqueue"] => EnqueueAsync(replica.Store, TimeSpan.FromMilliseconds(random.Chance(0.3) ? 1 + random.Next(2000) : 0), random),
        ["requeue"] => RequeueAsync(replica.Store),
        _ => throw Unknown(words),
    };

    public override async Task FinishAsync()
    {
        IReadOnlyList<KeyValue> stored;
        for (long end = _app.Now + (60 * Second); !_ledger.IsDrained(stored = await _app.ReadAsync(Queue));)
        {
            _app.Require(_app.Now < end, "The queue is not drained a minute after the last fault.");
            await _app.Workload.PauseAsync(Second / 2);
        }
        _ledger.Check(stored);
        await _app.RetryAsync(async leader =>
        {
            await foreach (DeadLetter letter in leader.Store.Queues.ListDeadLettersAsync(Queue))
                _app.Require(letter.Attempts == _options.AttemptsMax, "An item became a dead letter although it had attempts left.");
        });
    }

    private async Task EnqueueAsync(KeyValueStore store, TimeSpan delay, SplittableRandom random)
    {
        Item item = _ledger.Add(delay, failures: random.Chance(0.5) ? 0 : random.Next(5));
        if (random.Chance(0.5))
        {
            Operation enqueue = await store.Queues.PrepareEnqueueAsync(Queue, item.Number, Number, delay);
            await store.TransactAsync(Transaction.Always(enqueue, Operation.Put($"{Sent}{item.Number}/", "")));
        }
        else
        {
            await store.TransactAsync(transaction =>
            {
                transaction.Put($"{Sent}{item.Number}/", "");
                return store.Queues.EnqueueAsync(transaction, Queue, item.Number, Number, delay).AsTask();
            });
        }
        item.IsAcknowledged = true;
    }

    private async Task RequeueAsync(KeyValueStore store)
    {
        await foreach (DeadLetter letter in store.Queues.ListDeadLettersAsync(Queue))
        {
            _ledger.Find(letter.ValueText).Requeues++;
            await store.Queues.RequeueDeadLetterAsync(Queue, letter.Id);
        }
    }

    // The handler ignores its token, so that it also returns after it has lost its item.
    private async Task HandleAsync(Replica replica, QueueDelivery<int> delivery)
    {
        _ledger.Deliver(delivery);
        _app.Exercised(Feature.Queues);
        Item item = _ledger.Items[delivery.Value];
        bool fails = item.Attempts.Count <= item.Failures;
        delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"{Done}{item.Number}/{delivery.FencingToken}", "")));
        await replica.DelayAsync(1 + _random.Next(_random.Chance(0.4) ? 1500 : 50));
        if (fails)
            throw new IOException($"It failed at {_app.Now}");
    }
}
