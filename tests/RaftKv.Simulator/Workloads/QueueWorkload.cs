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
using static RaftKv.Simulator.Workloads.QueueLedger;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Every replica runs the production queue worker. Producers enqueue items together with other writes, some with a delay. Handlers take time and
/// throw. An operator requeues, retries and cancels items, and pauses the queue. <see cref="QueueLedger"/> and
/// <see cref="QueueRecoveryChecker"/> have the checks.
/// </summary>
internal sealed class QueueWorkload : FeatureWorkload
{
    private static readonly JsonTypeInfo<int> IntType = JsonSerializerOptions.Default.GetTypeInfo<int>();
    private static readonly KeyRange PauseKey = new QueueKeyLayout(Queue).PausedKey;

    private readonly SimulatedApplication _app;
    private readonly SplittableRandom _random;
    private readonly QueueHandlerOptions _options;
    private readonly QueueLedger _ledger;
    private readonly QueueRecoveryChecker _recovery;

    public QueueWorkload(SimulatedApplication app)
    {
        (_app, _random) = (app, app.Cluster.Random.Fork("queues"));
        _options = new QueueHandlerOptions
        {
            ConcurrencyMax = _random.Chance(0.25) ? 8 : 1 + _random.Next(3),
            AttemptsMax = 1 + _random.Next(3),
            RetryDelay = TimeSpan.FromMilliseconds(_random.Chance(0.2) ? 0 : 300),
            TimeToLive = TimeSpan.FromSeconds(2),
            Timeout = app.Cluster.Random.Fork("queue timeout").Chance(0.3) ? TimeSpan.FromSeconds(1) : null,
        };
        _ledger = new QueueLedger(app, _options);
        _recovery = new QueueRecoveryChecker(app, _ledger, _options);
    }

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        if (plan.Random.Chance(0.3))
            plan.Add(Second, "park");
        plan.Repeat(6 + plan.Random.Next(14), "enqueue");
        plan.Repeat(plan.Random.Next(3), "requeue");
        plan.Repeat(plan.Random.Next(2), "burst");
        plan.Repeat(plan.Random.Next(2), "pause");
        plan.Repeat(plan.Random.Next(3), "cancel");
        plan.Repeat(plan.Random.Next(3), "retry");
        if (plan.Random.Chance(0.2))
            plan.Repeat(1, "surge");
    }

    public override void Start(Replica replica)
    {
        InterruptionCounter logger = new(_ledger, new ServiceLogger(_app, replica));
        _recovery.Add(replica);
        IKeyValueStore store = IsolatedDecorator.Around(replica.DecoratedStore);
        replica.Services.Add(new QueueWorker<int>(store, Queue, IntType, _options, (item, cancel) => HandleAsync(replica, item, cancel), logger)
            .RunAsync(replica.Stopping, replica.Aborting));
    }

    public override void Poll() => _recovery.Poll();

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        // Items that never become due fill the first page of claims, so that a new consumer has to read further pages.
        ["park"] => Task.WhenAll(Enumerable.Range(0, 20).Select(_ => EnqueueAsync(replica.Store, ParkedDelay, random))),
        ["enqueue"] => EnqueueAsync(replica.Store, TimeSpan.FromMilliseconds(random.Chance(0.3) ? 1 + random.Next(2000) : 0), random),
        ["requeue"] => RequeueAsync(replica.Store),
        ["burst"] => Task.WhenAll(Enumerable.Range(0, 8).Select(_ => EnqueueAsync(replica.Store, TimeSpan.Zero, random))),
        // Healthy items that keep all handlers of three replicas busy.
        ["surge"] => Task.WhenAll(
            Enumerable.Range(0, 3 * _options.ConcurrencyMax).Select(_ => EnqueueAsync(replica.Store, TimeSpan.Zero, random, isSlow: true))),
        ["pause"] => PauseAsync(replica, random),
        ["cancel"] => ChangeListedAsync(replica.Store, random, item => CancelAsync(replica.Store, item, inTransaction: random.Chance(0.5))),
        ["retry"] => ChangeListedAsync(replica.Store, random, item => RetryNowAsync(replica.Store, item)),
        _ => throw UnknownAction(words),
    };

    public override async Task FinishAsync()
    {
        // By wrong clocks, a date may be far away.
        foreach (Item item in _ledger.Items.Where(item => item is { HasDate: true, Id: not null } && !_ledger.AreClocksCorrect).ToList())
            await _app.RetryAsync(leader => CancelAsync(leader.Store, item, inTransaction: false));
        IReadOnlyList<KeyValue> stored;
        for (long end = _app.Now + (60 * Second);
            !_ledger.IsDrained(stored = await _app.ReadAsync(Queue)) || _recovery.FindBlamelessDeadLetter(stored) is not null;)
        {
            _app.Require(
                _app.Now < end,
                _recovery.FindBlamelessDeadLetter(stored) is { } blameless
                    ? $"Item {blameless.Number} is a dead letter only because of faults of the cluster or shutdowns."
                    : "The queue is not drained a minute after the last fault.");
            if (stored.Any(static pair => PauseKey.Contains(pair.Key.Span)))
                await _app.RetryAsync(static leader => leader.Store.Queues.ResumeAsync(Queue).AsTask());
            await _app.Workload.PauseAsync(Second / 2);
        }
        _ledger.Check(stored);
        await _app.RetryAsync(async leader =>
        {
            await foreach (DeadLetter letter in leader.Store.Queues.ListDeadLettersAsync(Queue))
                _app.Require(letter.Attempts == _options.AttemptsMax, "An item became a dead letter although it had attempts left.");
        });
    }

    private static async Task CancelAsync(KeyValueStore store, Item item, bool inTransaction)
    {
        item.PendingCancellations++;
        bool isCanceled = inTransaction
            ? await store.TransactAsync(transaction => store.Queues.CancelAsync(transaction, Queue, item.Id!).AsTask())
            : await store.Queues.CancelAsync(Queue, item.Id!);
        item.IsCanceled |= isCanceled;
        item.PendingCancellations--;
    }

    private static async Task RetryNowAsync(KeyValueStore store, Item item)
    {
        (item.IsRetriedNow, item.Requeues) = (true, item.Requeues + 1);
        await store.Queues.RetryNowAsync(Queue, item.Id!);
    }

    private async Task ChangeListedAsync(KeyValueStore store, SplittableRandom random, Func<Item, Task> change)
    {
        List<QueueItemInfo> listed = [];
        foreach (QueueItemState state in (QueueItemState[])[QueueItemState.Running, QueueItemState.Delayed, QueueItemState.Dead])
            listed.AddRange((await store.Queues.ListItemsAsync(Queue, state, limit: 2)).Items);
        if (listed.Count > 0)
            await change(_ledger.Find(listed[random.Next(listed.Count)].ValueText));
    }

    private async Task PauseAsync(Replica replica, SplittableRandom random)
    {
        await replica.Store.Queues.PauseAsync(Queue);
        await replica.DelayAsync(1 + random.Next(2000));
        if (await replica.Store.RangeAsync(PauseKey) is { Items: [var pause] } read)
            _ledger.Pauses.Add((pause.CreateRevision, read.Revision));
        await replica.Store.Queues.ResumeAsync(Queue);
    }

    private async Task EnqueueAsync(KeyValueStore store, TimeSpan delay, SplittableRandom random, bool isSlow = false)
    {
        Item item = _ledger.Add(delay, failures: isSlow || random.Chance(0.5) ? 0 : random.Next(5));
        item.IsSlow = isSlow;
        item.HasDate = !isSlow && delay != ParkedDelay && random.Chance(delay > TimeSpan.Zero ? 0.4 : 0.05);
        QueueDueTime due = item.HasDate ? store.TimeProvider.GetUtcNow() + delay : delay;
        if (random.Chance(0.5))
        {
            (item.Id, Operation enqueue) = await store.Queues.PrepareScheduleAsync(Queue, item.Number, IntType, due);
            await store.TransactAsync(Transaction.Always(enqueue, Operation.Put($"{SentPrefix}{item.Number}/", "")));
        }
        else
        {
            await store.TransactAsync(async transaction =>
            {
                transaction.Put($"{SentPrefix}{item.Number}/", "");
                item.Id = await store.Queues.ScheduleAsync(transaction, Queue, item.Number, IntType, due);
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
    private async Task HandleAsync(Replica replica, QueueDelivery<int> delivery, CancellationToken cancel)
    {
        _ledger.RecordDelivery(delivery);
        _app.MarkExercised(ExercisedFeature.Queues);
        Item item = _ledger.Items[delivery.Value];
        // Callbacks run in reverse order, so this one sees the token before the worker cancels it.
        using CancellationTokenRegistration abortRegistration = replica.Aborting.Register(
            () => item.Shutdown = cancel.IsCancellationRequested ? item.Shutdown : (delivery.FencingToken, _app.Now));
        bool fails = item.Attempts.Count <= item.Failures;
        delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"{DonePrefix}{item.Number}/{delivery.FencingToken}", "")));
        await replica.DelayAsync(item.IsSlow ? 1400 : 1 + _random.Next(_random.Chance(0.4) ? 1500 : 50));
        // Some handlers follow the host's token instead.
        if (item.Number % 2 == 0)
            replica.Stopping.ThrowIfCancellationRequested();
        if (!item.IsSlow && _random.Chance(0.3))
            await WriteDirectlyAsync(replica.Store, item);
        if (fails)
            throw new IOException($"It failed at {_app.Now}");
    }

    // A full store or a lost quorum then reaches the handler as an exception.
    private async Task WriteDirectlyAsync(KeyValueStore store, Item item)
    {
        try
        {
            await store.PutAsync("~queue-touched", "");
        }
        catch (RaftKvException failure)
        {
            item.StoreErrors++;
            if (TransientFailureClassifier.IsOutage(failure))
                throw;
            throw new IOException($"It failed at {_app.Now}");
        }
    }

    private sealed class InterruptionCounter(QueueLedger ledger, ILogger inner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id is 146 or 332 or 339 && state is IReadOnlyList<KeyValuePair<string, object?>> fields)
            {
                foreach (Item item in ledger.Items.Where(item => fields.Any(entry => entry.Key == "Item" && Equals(entry.Value, item.Id))))
                    item.Interruptions++;
            }
            inner.Log(logLevel, eventId, state, exception, formatter);
        }
    }
}
