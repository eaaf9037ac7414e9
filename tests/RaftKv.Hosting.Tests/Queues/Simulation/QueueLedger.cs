using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Testing.World;

namespace RaftKv.Hosting.Tests.Queues.Simulation;

/// <summary>Records what producers and handlers have seen, and compares it with the store at the end.</summary>
internal sealed class QueueLedger(QueueHandlerOptions options)
{
    /// <summary>A producer writes this prefix and the item's number in the transaction that enqueues the item.</summary>
    public const string Sent = "sent/";

    /// <summary>A handler writes this prefix, the item's number and its fencing token together with the completion.</summary>
    public const string Done = "done/";

    public List<Item> Items { get; } = [];

    public static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException(violation);
    }

    public Item Add(long nowMicros, TimeSpan delay, int failures)
    {
        Items.Add(new Item(Items.Count, nowMicros + (long)delay.TotalMicroseconds, failures));
        return Items[^1];
    }

    public void Deliver(QueueDelivery<int> delivery, long nowMicros)
    {
        Item item = Items[delivery.Value];
        Require(nowMicros >= item.DueMicros, $"Item {item.Number} is delivered before its delay has passed.");
        // A reason proves that the previous attempt has given the item back, and has not merely lost it.
        if (delivery.PreviousReason?.Split(' ')[^1] is { } text && long.TryParse(text, CultureInfo.InvariantCulture, out long failedAt))
        {
            Require(
                nowMicros - failedAt >= options.DelayAfter(delivery.Attempt - 1).TotalMicroseconds,
                $"Item {item.Number} is retried before its backoff has passed.");
        }
        item.Attempts.Add(delivery.FencingToken, delivery.Attempt);
        Require(delivery.Attempt <= options.AttemptsMax, $"Item {item.Number} gets attempt {delivery.Attempt}.");
        int restarts = item.Attempts.Values.Zip(item.Attempts.Values.Skip(1)).Count(static pair => pair.Second <= pair.First);
        Require(restarts <= item.Requeues, $"An attempt of item {item.Number} was not counted: {string.Join(", ", item.Attempts.Values)}.");
    }

    /// <summary>Every item that was enqueued, except those that are not due, must be completed once or be a dead letter.</summary>
    public void Check(IReadOnlyList<KeyValue> sent, IReadOnlyList<KeyValue> done, IReadOnlyList<DeadLetter> dead, long nowMicros)
    {
        foreach (Item item in Items)
        {
            bool isSent = sent.Any(pair => pair.KeyText == $"{Sent}{item.Number}");
            int completions = done.Count(pair => pair.KeyText.StartsWith($"{Done}{item.Number}/", StringComparison.Ordinal));
            int letters = dead.Count(letter => letter.ValueText == $"{item.Number}");
            Require(isSent || !item.IsAcknowledged, $"The acknowledged transaction of item {item.Number} is lost.");
            Require(
                completions + letters == (isSent && item.DueMicros <= nowMicros ? 1 : 0),
                $"Item {item.Number} (enqueued: {isSent}) has {completions} completions and {letters} dead letters.");
        }
        Require(dead.All(letter => letter.Attempts == options.AttemptsMax), "An item became a dead letter although it had attempts left.");
    }

    /// <param name="Number">Its value in the queue.</param>
    /// <param name="DueMicros">The earliest time of its first delivery.</param>
    /// <param name="Failures">How many of its deliveries throw.</param>
    internal sealed record Item(int Number, long DueMicros, int Failures)
    {
        /// <summary>The attempt number of each delivery, by fencing token.</summary>
        public SortedList<long, int> Attempts { get; } = [];

        public bool IsAcknowledged { get; set; }

        public int Requeues { get; set; }
    }
}
