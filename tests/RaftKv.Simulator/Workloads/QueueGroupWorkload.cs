using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Hosting.Queues;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Producers commit the items of a few groups in another order than they have prepared them. Handlers take time, throw, postpone and give up.
/// An operator cancels, retries and requeues items, and purges groups. The handlers of a group must never overlap, and its claims must follow the
/// commits. A queue with a single consumer must serve its groups in turns.
/// </summary>
internal sealed class QueueGroupWorkload : FeatureWorkload
{
    private const string Queue = "~groups";

    // Each transaction of a producer writes a key here, whose revision is that of the commit.
    private const string ReceiptPrefix = "~groups-sent/";
    private const string DonePrefix = "~groups-done/";

    // A handler that postpones its item or gives it up writes its fencing token here.
    private const string OutcomePrefix = "~groups-outcome/";

    private static readonly TimeSpan Postponement = TimeSpan.FromMilliseconds(400);

    private static readonly JsonTypeInfo<int> IntType = JsonSerializerOptions.Default.GetTypeInfo<int>();

    private readonly SimulatedApplication _app;
    private readonly SplittableRandom _random;
    private readonly QueueHandlerOptions _options;
    private readonly List<Item> _items = [];
    private readonly List<Delivery> _deliveries = [];
    private readonly List<Delivery> _running = [];
    private readonly List<string> _purgingGroups = [];
    private int _turnQueueCount;

    public QueueGroupWorkload(SimulatedApplication app)
    {
        (_app, _random) = (app, app.Cluster.Random.Fork("queue groups"));
        _options = new QueueHandlerOptions
        {
            ConcurrencyMax = 1 + _random.Next(3),
            AttemptsMax = 1 + _random.Next(3),
            ContinuesGroupAfterDeadLetter = _random.Chance(0.25),
            RetryDelay = TimeSpan.FromMilliseconds(_random.Chance(0.5) ? 0 : 200),
            TimeToLive = TimeSpan.FromSeconds(1.9),
        };
    }

    public static void Draw(WorkloadPlan plan)
    {
        if (plan.Random.Chance(0.5))
            return;
        plan.Enable();
        plan.Repeat(4 + plan.Random.Next(4), "send");
        plan.Repeat(plan.Random.Next(3), "requeue");
        plan.Repeat(plan.Random.Next(3), "purge");
        plan.Repeat(1, "turns");
    }

    public override void Start(Replica replica) => replica.Services.Add(
        new QueueWorker<int>(
            replica.Store, Queue, IntType, _options, (item, cancel) => HandleAsync(replica, item, cancel), new ServiceLogger(_app, replica))
            .RunAsync(replica.Stopping, replica.Aborting));

    // A process that is paused cannot cancel a token. Its completion is still fenced, which the final check covers.
    public override void Poll() => _running.RemoveAll(static delivery => !delivery.Replica.IsRunning);

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["send"] => Task.WhenAll(SendAsync(replica, random), SendAsync(replica, random)),
        ["requeue"] => replica.Store.Queues.RequeueDeadLettersAsync(Queue).AsTask(),
        ["purge"] => PurgeAsync(replica, random),
        ["turns"] => TakeTurnsAsync(replica.Store, random),
        _ => throw UnknownAction(words),
    };

    public override async Task FinishAsync()
    {
        IReadOnlyList<KeyValue> stored;
        for (long end = _app.Now + (90 * Second); (stored = await _app.ReadAsync(Queue)).FirstOrDefault(BelongsToItem) is { } left;)
        {
            _app.Require(_app.Now < end, $"The groups are not drained 90 s after the last fault: {left.KeyText} is left.");
            await _app.RetryAsync(static leader => leader.Store.Queues.RequeueDeadLettersAsync(Queue).AsTask());
            await _app.Workload.PauseAsync(Second / 2);
        }
        Dictionary<string, KeyValue> byKey = stored.ToDictionary(static pair => pair.KeyText);
        foreach (IGrouping<string, Item> group in _items.Where(item => byKey.ContainsKey(item.Receipt)).GroupBy(static item => item.Group))
            Check([.. group.OrderBy(item => byKey[item.Receipt].CreateRevision).ThenBy(static item => item.Number)], byKey);
    }

    private static bool BelongsToItem(KeyValue pair) =>
        pair.KeyText.StartsWith($"{Queue}/", StringComparison.Ordinal) && !pair.KeyText.StartsWith($"{Queue}/queue-", StringComparison.Ordinal);

    private void Check(List<Item> committed, Dictionary<string, KeyValue> stored)
    {
        Delivery[] deliveries = [.. _deliveries.Where(delivery => committed.Contains(delivery.Item)).OrderBy(static delivery => delivery.Token)];
        foreach (Item item in committed.Where(static item => !item.MayBeCanceled))
        {
            _app.Require(deliveries.Any(delivery => delivery.Item == item), $"Item {item.Number} of a group is gone, but was never delivered.");
            long? completions = stored.GetValueOrDefault($"{DonePrefix}{item.Number}")?.Version;
            _app.Require(!item.Writes || completions == 1, $"Item {item.Number} of a group has {completions ?? 0} completions.");
        }
        foreach (Delivery delivery in deliveries)
        {
            _app.Require(delivery.Token <= delivery.Item.PurgedAtRevision, $"Item {delivery.Item.Number} is delivered after its group was purged.");
            if (delivery.OutcomeReason is not null)
                CheckOutcome(delivery, deliveries.FirstOrDefault(next => next.Item == delivery.Item && next.Token > delivery.Token), stored);
        }
        foreach ((Delivery earlier, Delivery later) in deliveries.Zip(deliveries.Skip(1)))
        {
            int order = committed.IndexOf(later.Item).CompareTo(committed.IndexOf(earlier.Item));
            string pair = $"Item {later.Item.Number} follows item {earlier.Item.Number} in group {later.Item.Group}";
            _app.Require(order >= 0 || _options.ContinuesGroupAfterDeadLetter, $"{pair}, but was committed before it.");
            _app.Require(later.SequenceNumber.CompareTo(earlier.SequenceNumber) == order, $"{pair}, but their numbers differ from their commits.");
        }
    }

    private void CheckOutcome(Delivery delivery, Delivery? next, Dictionary<string, KeyValue> stored)
    {
        (Item item, bool isCommitted) = (delivery.Item, stored.ContainsKey($"{OutcomePrefix}{delivery.Token}"));
        _app.Require(!isCommitted || next is not null || item.MayBeCanceled, $"Item {item.Number} was completed against its handler's choice.");
        // A dead letter returns without its reason, and so does an item whose next claim has reached no handler.
        if (next?.Queued.PreviousReason != delivery.OutcomeReason)
            return;
        _app.Require(isCommitted, $"Item {item.Number} was postponed without its handler's writes.");
        _app.Require(delivery.Queued.PostponedBy is not null, $"Item {item.Number} was retried although its handler has given it up.");
        _app.Require(next!.Queued.Attempt == delivery.Queued.Attempt, $"A postponement has cost item {item.Number} an attempt.");
        _app.Require(
            item.MayBeRetriedNow || _app.Monitor is not { ClockRatesAgree: true, MeasuresDowntime: true }
                || next.StartMicros - delivery.StartMicros >= Postponement.TotalMicroseconds * (1 - FaultMonitor.DriftMax),
            $"Item {item.Number} is delivered before its postponement has passed.");
    }

    private async Task PurgeAsync(Replica replica, SplittableRandom random)
    {
        string group = $"{random.Next(3)}";
        await SendAsync(replica, random);
        Item[] acknowledged = [.. _items.Where(item => item.Group == group && item.IsAcknowledged)];
        _purgingGroups.Add(group);
        _items.ForEach(item => item.MayBeCanceled |= item.Group == group);
        await Task.WhenAll(replica.Store.Queues.PurgeGroupAsync(Queue, group).AsTask(), SendAsync(replica, random));
        _purgingGroups.Remove(group);
        long revision = (await replica.Store.RangeAsync(KeyRange.Single(Queue))).Revision;
        Array.ForEach(acknowledged, item => item.PurgedAtRevision = Math.Min(item.PurgedAtRevision, revision));
    }

    // The first failure ends the action, so every group that has items left is ready at each take.
    private async Task TakeTurnsAsync(KeyValueStore store, SplittableRandom random)
    {
        string queue = $"~turns-{_turnQueueCount++}";
        int[] sizes = [2 + random.Next(3), 1 + random.Next(3), 1 + random.Next(3)];
        int[] served = new int[sizes.Length];
        foreach ((int group, int size) in sizes.Index())
        {
            await store.TransactAsync(async transaction =>
            {
                for (int i = 0; i < size; i++)
                    await store.Queues.EnqueueAsync(transaction, queue, group, IntType, $"{group}");
            });
        }
        while (await store.Queues.TakeAsync(queue, new TakeOptions { WaitTimeout = TimeSpan.Zero, TimeToLive = _options.TimeToLive }) is { } taken)
        {
            await using QueueItem item = taken;
            int round = served[JsonSerializer.Deserialize(item.Value.Span, IntType)]++;
            _app.Require(
                served.Zip(sizes).All(group => group.First >= Math.Min(round, group.Second)),
                $"A group has waited for more than one round. The groups have had {string.Join(", ", served)} items.");
            await item.CompleteAsync();
        }
    }

    private async Task SendAsync(Replica replica, SplittableRandom random)
    {
        (KeyValueStore store, string receipt) = (replica.Store, $"{ReceiptPrefix}{_items.Count}");
        Item[] items = [.. Enumerable.Range(_items.Count, 1 + random.Next(4))
            .Select(number => new Item(number, $"{random.Next(3)}", receipt, random.Chance(0.7) ? 0 : 1 + random.Next(3), random.Chance(0.4)))];
        _items.AddRange(items);
        Array.ForEach(items, item => item.MayBeCanceled = _purgingGroups.Contains(item.Group));
        if (random.Chance(0.3))
        {
            await store.TransactAsync(async transaction =>
            {
                transaction.Put(receipt, "");
                foreach (Item item in items)
                    await store.Queues.EnqueueAsync(transaction, Queue, item.Number, IntType, item.Group);
            });
        }
        else
        {
            Dictionary<int, Operation> operations = [];
            foreach (Item item in items.OrderBy(_ => random.Next(100)))
                operations[item.Number] = await store.Queues.PrepareEnqueueAsync(Queue, item.Number, IntType, item.Group);
            await replica.DelayAsync(1 + random.Next(100));
            await store.TransactAsync(Transaction.Always([Operation.Put(receipt, ""), .. items.Select(item => operations[item.Number])]));
        }
        Array.ForEach(items, static item => item.IsAcknowledged = true);
    }

    // The handler ignores its token, so that it also returns after it has lost its item.
    private async Task HandleAsync(Replica replica, QueueDelivery<int> queued, CancellationToken cancel)
    {
        _app.MarkExercised(ExercisedFeature.Queues);
        Item item = _items[queued.Value];
        Delivery delivery = new(item, replica, queued, _app.Now, cancel);
        Delivery? other = _running.Find(other => other.Item.Group == item.Group && other.Replica.IsRunning && !other.Cancel.IsCancellationRequested);
        _app.Require(
            other is null || cancel.IsCancellationRequested || !_app.Monitor.ClockRatesAgree,
            $"Item {item.Number} starts before the handler of item {other?.Item.Number} in its group is canceled.");
        _deliveries.Add(delivery);
        _running.Add(delivery);
        try
        {
            if (_random.Chance(0.2))
                ChooseOutcome(delivery);
            else if (item.Writes)
                queued.CommitOnCompletion(Transaction.Always(Operation.Put($"{DonePrefix}{item.Number}", "")));
            bool isDisturbed = _random.Chance(0.08);
            if (isDisturbed)
                await _app.TryAsync(replica, () => DisturbAsync(replica.Store, item, queued.Id));
            if (isDisturbed || _random.Chance(0.6))
                await replica.DelayAsync(1 + _random.Next(isDisturbed || _random.Chance(0.2) ? 600 : 30));
            if (_deliveries.Count(earlier => earlier.Item == item) <= item.Failures)
                throw new IOException("The handler fails.");
        }
        finally
        {
            _running.Remove(delivery);
        }
    }

    private void ChooseOutcome(Delivery delivery)
    {
        delivery.OutcomeReason = $"Chosen in {delivery.Token}.";
        delivery.Queued.CommitOnCompletion(Transaction.Always(Operation.Put($"{OutcomePrefix}{delivery.Token}", "")));
        if (_random.Chance(0.6))
            delivery.Queued.Postpone(Postponement, reason: delivery.OutcomeReason);
        else
            delivery.Queued.DeadLetter(delivery.OutcomeReason);
    }

    // An operator acts while the item is running.
    private Task<bool> DisturbAsync(KeyValueStore store, Item item, string id)
    {
        bool cancels = _random.Chance(0.5);
        item.MayBeCanceled |= cancels;
        item.MayBeRetriedNow |= !cancels;
        return cancels ? store.Queues.CancelAsync(Queue, id).AsTask() : store.Queues.RetryNowAsync(Queue, id).AsTask();
    }

    /// <param name="Number">Its value in the queue. Within a transaction, it gives the order of the operations.</param>
    /// <param name="Group">Its group.</param>
    /// <param name="Receipt">The key that its transaction writes.</param>
    /// <param name="Failures">How many of its deliveries throw.</param>
    /// <param name="Writes">Whether its completion has a write, and so cannot travel with a claim.</param>
    private sealed record Item(int Number, string Group, string Receipt, int Failures, bool Writes)
    {
        public bool MayBeCanceled { get; set; }

        public bool MayBeRetriedNow { get; set; }

        public bool IsAcknowledged { get; set; }

        /// <summary>A revision by which a purge must have deleted the item.</summary>
        public long PurgedAtRevision { get; set; } = long.MaxValue;
    }

    private sealed record Delivery(Item Item, Replica Replica, QueueDelivery<int> Queued, long StartMicros, CancellationToken Cancel)
    {
        public long Token => Queued.FencingToken;

        public long SequenceNumber => Queued.SequenceNumber;

        /// <summary>The reason with which the handler has postponed the item or given it up.</summary>
        public string? OutcomeReason { get; set; }
    }
}
