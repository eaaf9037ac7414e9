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
    public const string Sent = "~queue-sent/";

    /// <summary>A handler writes this prefix, the item's number and its fencing token together with the completion.</summary>
    public const string Done = "~queue-done/";

    /// <summary>A delay that outlasts the run.</summary>
    public static readonly TimeSpan Parked = TimeSpan.FromDays(1000);

    private static readonly QueueKeys Keys = new(Queue);

    public List<Item> Items { get; } = [];

    public Item Add(TimeSpan delay, int failures)
    {
        Items.Add(new Item(Items.Count, app.Now, delay, failures));
        return Items[^1];
    }

    public Item Find(string number) => Items[int.Parse(number, CultureInfo.InvariantCulture)];

    public void Deliver(QueueDelivery<int> delivery)
    {
        Item item = Items[delivery.Value];
        app.Require(HasPassed(item.SentMicros, item.Delay), $"Item {item.Number} is delivered before its delay has passed.");
        // A reason proves that the previous attempt has given the item back, and has not merely lost it.
        if (delivery.PreviousReason?.Split(' ')[^1] is { } text && long.TryParse(text, CultureInfo.InvariantCulture, out long failedAt))
            app.Require(HasPassed(failedAt, options.DelayAfter(delivery.Attempt - 1)), $"Item {item.Number} is retried during its backoff.");
        item.Attempts.Add(delivery.FencingToken, delivery.Attempt);
        app.Require(delivery.Attempt <= options.AttemptsMax, $"Item {item.Number} gets attempt {delivery.Attempt}.");
        int restarts = item.Attempts.Values.Zip(item.Attempts.Values.Skip(1)).Count(static pair => pair.Second <= pair.First);
        app.Require(restarts <= item.Requeues, $"An attempt of item {item.Number} was not counted: {string.Join(", ", item.Attempts.Values)}.");
    }

    /// <summary>Whether only dead letters and parked items are left.</summary>
    public bool IsDrained(IReadOnlyList<KeyValue> stored) => Under(stored, Keys.Items.Text("")).All(pair =>
        Find(pair.ValueText).Delay == Parked || Under(stored, Keys.DeadLetters.Text(Keys.Items.IdOf(pair))).Any());

    /// <summary>Every item that was enqueued must be completed once, or still be in the drained queue.</summary>
    public void Check(IReadOnlyList<KeyValue> stored)
    {
        foreach (Item item in Items)
        {
            bool isSent = Under(stored, $"{Sent}{item.Number}/").Any();
            int completions = Under(stored, $"{Done}{item.Number}/").Count();
            int left = Under(stored, Keys.Items.Text("")).Count(pair => pair.ValueText == $"{item.Number}");
            app.Require(isSent || !item.IsAcknowledged, $"The acknowledged transaction of item {item.Number} is lost.");
            app.Require(
                completions + left == (isSent ? 1 : 0),
                $"Item {item.Number} (enqueued: {isSent}) has {completions} completions, and is in the queue {left} times.");
        }
        app.Require(!Under(stored, Keys.Attempts.Text("")).Any(), "An attempt record has outlived its item.");
    }

    private static IEnumerable<KeyValue> Under(IReadOnlyList<KeyValue> stored, string prefix) =>
        stored.Where(pair => pair.KeyText.StartsWith(prefix, StringComparison.Ordinal));

    private bool HasPassed(long sinceMicros, TimeSpan delay) => app.Monitor is not { ClockRatesAgree: true, MeasuresDowntime: true }
        || app.Now - sinceMicros >= delay.TotalMicroseconds * (1 - ClusterMonitor.Drift);

    /// <param name="Number">Its value in the queue.</param>
    /// <param name="SentMicros">When its producer began to enqueue it.</param>
    /// <param name="Delay">The delay of its first delivery.</param>
    /// <param name="Failures">How many of its deliveries throw.</param>
    internal sealed record Item(int Number, long SentMicros, TimeSpan Delay, int Failures)
    {
        /// <summary>The attempt number of each delivery, by fencing token.</summary>
        public SortedList<long, int> Attempts { get; } = [];

        public bool IsAcknowledged { get; set; }

        public int Requeues { get; set; }
    }
}
