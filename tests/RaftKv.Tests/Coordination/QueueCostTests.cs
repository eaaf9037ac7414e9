using RaftKv.Coordination;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>The keys that a call reads beside many running or scheduled items.</summary>
[Long]
public sealed class QueueCostTests
{
    private const int Samples = 20;

    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };

    [Fact, Slow]
    public void Queue_cost_per_item_is_similar_with_200_and_2000_items_in_flight() => SimulatedMember.Run(async member =>
    {
        (Cost few, Cost many) = (await MeasureAsync(member, inWork: 200), await MeasureAsync(member, inWork: 2000));

        string both = $"With 200 in work: {few}. With 2,000: {many}.";
        TestContext.Current.TestOutputHelper?.WriteLine(both);
        Assert.True(many.KeysPerNewItem <= few.KeysPerNewItem * 1.1, both);
        Assert.True(many.KeysPerReturnedItem <= few.KeysPerReturnedItem * 2, both);
        // Each item needs a claim and a completion. A returned item also needs its release, and one write if the watch has not reported that yet.
        Assert.All([few, many], static cost => Assert.InRange(cost.Writes, 5 * Samples, 6 * Samples));
    });

    [Fact]
    public void Running_and_dead_items_are_listed_exactly_without_reading_the_scheduled_ones_again() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        QueueItem first = await AddAndTakeAsync("first");
        await ScheduleAsync(member, 2500);
        (QueueItem second, QueueItem third) = (await AddAndTakeAsync("second"), await AddAndTakeAsync("third"));
        Assert.Equal(["first", "second", "third"], await ListAsync(QueueItemState.Running));
        long keysBefore = store.KeysReturned;

        await second.CompleteAsync();
        await third.AbandonAsync(TimeSpan.FromHours(1));
        await AddAndTakeAsync("fourth");
        await (await AddAndTakeAsync("dead 1")).AbandonAsync();
        await (await AddAndTakeAsync("dead 2")).AbandonAsync();

        Assert.Equal(["first", "fourth"], await ListAsync(QueueItemState.Running));
        Assert.Equal(["dead 1", "dead 2"], await ListAsync(QueueItemState.Dead));
        Assert.InRange(store.KeysReturned - keysBefore, 1, 100);
        await first.CompleteAsync();
        Assert.Equal(1, (await store.Queues.GetActivityAsync("jobs")).RunningCount);
        // The activity also includes one page of attempt records.
        Assert.InRange(store.KeysReturned - keysBefore, 1, 1100);

        async Task<QueueItem> AddAndTakeAsync(string value)
        {
            await member.Store.Queues.EnqueueAsync("jobs", KeyRange.ToUtf8(value));
            TakeOptions options = new() { TimeToLive = TimeSpan.FromHours(1), AttemptsMax = value.StartsWith('d') ? 1 : 5 };
            return (await member.Store.Queues.TakeAsync("jobs", options))!;
        }

        // Pages of one item also test the continuation.
        async Task<List<string>> ListAsync(QueueItemState state)
        {
            (List<string> values, string? next) = ([], null);
            do
            {
                QueueItemPage page = await store.Queues.ListItemsAsync("jobs", state, next, limit: 1);
                values.AddRange(page.Items.Select(static item => item.ValueText));
                next = page.Next;
            }
            while (next is not null);
            return values;
        }
    });

    [Fact]
    public void A_new_consumer_reads_two_keys_for_each_scheduled_item_and_keeps_the_order_behind_them() => SimulatedMember.Run(async member =>
    {
        const int Count = 6000;
        Queues queues = member.Store.Queues;
        await ScheduleAsync(member, Count);
        Operation second = await queues.PrepareEnqueueAsync("jobs", "second"u8.ToArray());
        Operation first = await queues.PrepareEnqueueAsync("jobs", "first"u8.ToArray());
        await member.Store.TransactAsync(Transaction.Always(first, second));
        InterposedClient store = new(member.Store);

        Assert.Equal("first", (await store.Queues.TakeAsync("jobs", NoWait))?.ValueText);
        Assert.Equal("second", (await store.Queues.TakeAsync("jobs", NoWait))?.ValueText);

        Assert.InRange(store.KeysReturned, 2 * Count, 2.3 * Count);
    });

    // Each transaction has its items against the order of their IDs, so nearly every item has a note with its index.
    private static async Task ScheduleAsync(SimulatedMember member, int count)
    {
        foreach (int[] chunk in Enumerable.Range(0, count).Chunk(25))
        {
            Stack<Operation> operations = [];
            foreach (int number in chunk)
                operations.Push(await member.Store.Queues.PrepareEnqueueAsync("jobs", KeyRange.ToUtf8($"{number}"), TimeSpan.FromHours(1)));
            await member.Store.TransactAsync(Transaction.Always([.. operations]));
        }
    }

    private static async Task<Cost> MeasureAsync(SimulatedMember member, int inWork)
    {
        (InterposedMember store, string name) = (new(member.Store), $"jobs-{inWork}");
        for (int i = 0; i < inWork + 2 * Samples; i++)
            await store.Queues.EnqueueAsync(name, KeyRange.ToUtf8($"{i}"));
        List<QueueItem> held = [];
        while (held.Count < inWork)
            held.Add((await store.Queues.TakeAsync(name, NoWait))!);

        // Holders read their claims once, shortly after they have taken them.
        await member.SettleAsync();
        (long keysBefore, long writesBefore) = (store.KeysReturned, await member.Store.ReadBarrierAsync());
        for (int i = 0; i < Samples; i++)
            await CompleteNextAsync($"{inWork + i}");
        long keysBetween = store.KeysReturned;
        foreach (QueueItem item in held.Where((_, index) => (index + 1) % (inWork / Samples) == 0))
        {
            await item.ReleaseAsync();
            await CompleteNextAsync(item.ValueText);
        }
        long writes = await member.Store.ReadBarrierAsync() - writesBefore;
        return new Cost((keysBetween - keysBefore) / Samples, (store.KeysReturned - keysBetween) / Samples, writes);

        async Task CompleteNextAsync(string expected)
        {
            QueueItem next = (await store.Queues.TakeAsync(name, NoWait))!;
            Assert.Equal(expected, next.ValueText);
            await next.CompleteAsync();
        }
    }

    private sealed record Cost(long KeysPerNewItem, long KeysPerReturnedItem, long Writes);
}
