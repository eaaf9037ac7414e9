using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Simulator.Application;
using RaftKv.Storage.Mvcc;
using static RaftKv.Simulator.Workloads.QueueLedger;

namespace RaftKv.Simulator.Workloads;

/// <summary>Checks that a fault of the cluster costs an item no attempt, and that handlers work at full speed once it is over.</summary>
/// <remarks>The end of a process is no such fault. It excuses the items that the process may have held.</remarks>
internal sealed class QueueRecoveryChecker(SimulatedApplication app, QueueLedger ledger, QueueHandlerOptions options)
{
    // A handler that has lost its item takes up to 1.5 s to return, and a replica looks for the cluster once a second.
    private const long IdleMicrosMax = 3 * FeatureWorkload.Second;

    // The product counts an error that only the item keeps getting.
    private const int StoreErrorsUntilCounted = 4;

    private static readonly QueueKeyLayout Keys = new(Queue);

    private readonly List<Replica> _liveReplicas = [];
    private Dictionary<Item, long> _waitingSince = [];
    private long _lastProcessEnd = long.MinValue;

    public void Add(Replica replica) => _liveReplicas.Add(replica);

    public void Poll()
    {
        if (_liveReplicas.RemoveAll(static replica => !replica.IsAlive || replica.Stopping.IsCancellationRequested) > 0)
            _lastProcessEnd = app.Now;
        Item[] waiting = [];
        if (app.MustServeSince(app.Now - FeatureWorkload.Second) && app.Monitor.ClockRatesAgree)
            app.Inspect(view => waiting = FindItemsBesideIdleSlots(view));
        _waitingSince = waiting.ToDictionary(static item => item, item => _waitingSince.GetValueOrDefault(item, app.Now), ByNumber);
        foreach ((Item item, long since) in _waitingSince)
            app.Require(app.Now - since <= IdleMicrosMax, $"Item {item.Number} waits for three seconds in a healthy cluster with idle handlers.");
    }

    /// <summary>Returns a dead letter that only cluster faults or shutdowns explain, or null. A replica may yet take its attempt back.</summary>
    public Item? FindBlamelessDeadLetter(IReadOnlyList<KeyValue> stored) => ledger.Items.Find(item =>
        stored.FirstOrDefault(pair => item.Id is not null && pair.KeyText == Keys.DeadLetters.KeyText(item.Id)) is { } record
        && DeliveryAttemptRecord.Decode(record).Reason switch
        {
            DeliveryAttemptRecord.UnfinishedAttemptReason => _lastProcessEnd < EarliestTimeOfLastClaim(item),
            { } reason when IsShutdown(reason) => true,
            { } reason => reason.StartsWith(nameof(RaftKvException), StringComparison.Ordinal) && item.StoreErrors < StoreErrorsUntilCounted,
            null => true,
        });

    private static EqualityComparer<Item> ByNumber { get; } =
        EqualityComparer<Item>.Create(static (left, right) => left?.Number == right?.Number, static item => item.Number);

    private static RangeQuery Query(KeyRange range) => new() { Key = range.Start, RangeEnd = range.End!.Value };

    // With wrong clock rates, a handler can start long after its claim has passed to another replica.
    private long EarliestTimeOfLastClaim(Item item) => item.LastDeliveryMicros is { } deliveredAt && app.Monitor.ClockRatesAgree
        ? deliveredAt - (long)options.TimeToLive.TotalMicroseconds
        : item.SentMicros;

    private Item[] FindItemsBesideIdleSlots(MvccReadTransaction view)
    {
        Dictionary<string, byte[]> stored = view.Range(Query(Keys.WatchedRange)).Items.ToDictionary(
            static pair => System.Text.Encoding.UTF8.GetString(pair.Key.ToArray()), static pair => pair.Value.ToArray());
        if (stored.ContainsKey($"{Queue}/queue-paused")
            || stored.Values.Count(static value => QueueConsumerKeyMatcher.IsRunningClaim(value)) >= options.ConcurrencyMax)
            return [];
        if (ledger.Items.Count > 0)
            app.Cluster.ActiveCheckers.Add(typeof(QueueRecoveryChecker));
        return [.. ledger.Items.Where(item => item is { Id: not null, Failures: 0, HasDate: false, Delay.Ticks: 0 }
            && item.SentMicros > _lastProcessEnd && stored.ContainsKey(Keys.Items.KeyText(item.Id))
            && (!stored.TryGetValue(Keys.Claims.KeyText(item.Id), out byte[]? claim) || claim.AsSpan().StartsWith("delayed "u8)))];
    }
}
