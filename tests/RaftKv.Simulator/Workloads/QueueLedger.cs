using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Simulator.Application;

namespace RaftKv.Simulator.Workloads;

/// <summary>Records what producers and handlers have seen, and compares it with the store at the end.</summary>
internal sealed class QueueLedger(SimulatedApplication app, QueueHandlerOptions options)
{
    public const string Queue = "~queue";

    /// <summary>A producer writes this prefix and the item's number in the transaction that enqueues the item.</summary>
    public const string SentPrefix = "~queue-sent/";

    /// <summary>A handler writes this prefix, the item's number and its fencing token together with the completion.</summary>
    public const string DonePrefix = "~queue-done/";

    /// <summary>A delay that outlasts the run.</summary>
    public static readonly TimeSpan ParkedDelay = TimeSpan.FromDays(1000);

    private static readonly QueueKeyLayout Keys = new(Queue);

    public List<Item> Items { get; } = [];

    /// <summary>Ranges of revisions during which the queue was paused.</summary>
    public List<(long From, long To)> Pauses { get; } = [];

    /// <summary>Whether a date means the same on all replicas. QueueDelayTests covers a minority of wrong clocks.</summary>
    public bool AreClocksCorrect => app.Monitor is { JumpedClocks: 0, ClockRatesAgree: true }
        && app.Cluster.Nodes.All(static node => node.Conditions.WallClockAheadMicros == 0);

    /// <summary>Whether the stored reason for a failed attempt is a shutdown. A decorator's cancellation is an ordinary failure.</summary>
    public static bool IsShutdown(string? reason) => reason is DeliveryAttemptRecord.ShutdownReason
        || (reason?.StartsWith(nameof(OperationCanceledException), StringComparison.Ordinal) == true
            && !reason.Contains("decorator", StringComparison.Ordinal));

    public Item Add(TimeSpan delay, int failures)
    {
        Items.Add(new Item(Items.Count, app.Now, delay, failures));
        return Items[^1];
    }

    public Item Find(string number) => Items[int.Parse(number, CultureInfo.InvariantCulture)];

    public void RecordDelivery(QueueDelivery<int> delivery)
    {
        Item item = Items[delivery.Value];
        app.Require(delivery.Id == item.Id, $"Item {item.Number} has changed its ID.");
        bool mayBeEarly = item.IsRetriedNow || (item.HasDate && !AreClocksCorrect);
        app.Require(mayBeEarly || HasPassed(item.SentMicros, item.Delay), $"Item {item.Number} is delivered before its delay has passed.");
        // A reason proves that the previous attempt has given the item back, and has not merely lost it.
        if (!item.IsRetriedNow && long.TryParse(delivery.PreviousReason?.Split(' ')[^1], CultureInfo.InvariantCulture, out long failedAt))
        {
            TimeSpan shortestDelay = options.DelayAfterFailure(delivery.Attempt - 1, random: 0);
            app.Require(HasPassed(failedAt, shortestDelay), $"Item {item.Number} is retried during its backoff.");
        }
        app.Require(!IsShutdown(delivery.PreviousReason), $"A shutdown counts as a failure of item {item.Number}: {delivery.PreviousReason}");
        // A replica that cannot take an attempt back before it ends looks like a crash, which delays the item.
        if (item is { IsRetriedNow: false, Shutdown: var (token, micros) } && token == item.Attempts.Keys[^1] && token < delivery.FencingToken)
        {
            app.Require(
                delivery.Attempt <= item.Attempts[token] || HasPassed(micros, options.TimeToLive),
                $"A shutdown has cost item {item.Number} an attempt.");
        }
        item.Attempts.Add(delivery.FencingToken, delivery.Attempt);
        item.LastDeliveryMicros = app.Now;
        app.Require(delivery.Attempt <= options.AttemptsMax, $"Item {item.Number} gets attempt {delivery.Attempt}.");
        int restarts = item.Attempts.Values.Zip(item.Attempts.Values.Skip(1)).Count(static pair => pair.Second <= pair.First);
        app.Require(
            restarts <= item.Requeues + item.Interruptions,
            $"An attempt of item {item.Number} was not counted: {string.Join(", ", item.Attempts.Values)}.");
    }

    /// <summary>Whether only dead letters and parked items are left.</summary>
    public bool IsDrained(IReadOnlyList<KeyValue> stored) => WithPrefix(stored, Keys.Items.KeyText("")).All(pair =>
        (Find(pair.ValueText).Delay == ParkedDelay && WithPrefix(stored, Keys.Claims.KeyText(Keys.Items.IdOf(pair))).Any(IsFirstDelay))
        || WithPrefix(stored, Keys.DeadLetters.KeyText(Keys.Items.IdOf(pair))).Any());

    /// <summary>Every item that was enqueued must be completed once, be canceled, or still be in the drained queue.</summary>
    public void Check(IReadOnlyList<KeyValue> stored)
    {
        foreach (Item item in Items)
        {
            bool isSent = WithPrefix(stored, $"{SentPrefix}{item.Number}/").Any();
            int completions = WithPrefix(stored, $"{DonePrefix}{item.Number}/").Count();
            int queued = WithPrefix(stored, Keys.Items.KeyText("")).Count(pair => pair.ValueText == $"{item.Number}");
            app.Require(isSent || !item.IsAcknowledged, $"The acknowledged transaction of item {item.Number} is lost.");
            app.Require(
                !item.Attempts.Keys.Any(token => Pauses.Any(pause => token > pause.From && token <= pause.To)),
                $"Item {item.Number} was taken while the queue was paused.");
            app.Require(
                completions + queued == (isSent && !item.IsCanceled ? 1 : 0) || (item.PendingCancellations > 0 && completions + queued == 0),
                $"Item {item.Number} (enqueued: {isSent}, canceled: {item.IsCanceled}) has {completions} completions, and is queued {queued} times.");
        }
        app.Require(!WithPrefix(stored, Keys.Attempts.KeyText("")).Any(), "An attempt record has outlived its item.");
    }

    private static IEnumerable<KeyValue> WithPrefix(IReadOnlyList<KeyValue> stored, string prefix) =>
        stored.Where(pair => pair.KeyText.StartsWith(prefix, StringComparison.Ordinal));

    private static bool IsFirstDelay(KeyValue claim) =>
        QueueItemClaimRecord.Decode(claim) is var record && record.DueOrOverdueAt - record.StateEnteredAt == ParkedDelay;

    private bool HasPassed(long sinceMicros, TimeSpan delay) => app.Monitor is not { ClockRatesAgree: true, MeasuresDowntime: true }
        || app.Now - sinceMicros >= delay.TotalMicroseconds * (1 - FaultMonitor.DriftMax);

    /// <param name="Number">Its value in the queue.</param>
    /// <param name="SentMicros">When its producer began to enqueue it.</param>
    /// <param name="Delay">The delay of its first delivery.</param>
    /// <param name="Failures">How many of its deliveries throw.</param>
    internal sealed record Item(int Number, long SentMicros, TimeSpan Delay, int Failures)
    {
        /// <summary>The attempt number of each delivery, by fencing token.</summary>
        public SortedList<long, int> Attempts { get; } = [];

        public bool IsAcknowledged { get; set; }

        public string? Id { get; set; }

        public bool HasDate { get; set; }

        /// <summary>How often an operator may have lowered the number of attempts.</summary>
        public int Requeues { get; set; }

        /// <summary>How often a replica has logged that it takes an attempt back.</summary>
        public int Interruptions { get; set; }

        /// <summary>How often its handler has failed because of the store.</summary>
        public int StoreErrors { get; set; }

        public long? LastDeliveryMicros { get; set; }

        /// <summary>The last attempt that the end of a shutdown's grace period has interrupted, and when.</summary>
        public (long FencingToken, long Micros)? Shutdown { get; set; }

        /// <summary>Whether each of its attempts takes more than a second.</summary>
        public bool IsSlow { get; set; }

        public bool IsRetriedNow { get; set; }

        public bool IsCanceled { get; set; }

        /// <summary>The cancellations whose outcome is unknown.</summary>
        public int PendingCancellations { get; set; }
    }
}
