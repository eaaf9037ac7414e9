using RaftKv.Coordination;
using RaftKv.Testing;

namespace RaftKv.Client.Tests.Queues;

/// <summary>The cost of one item with N and with 10 N items in work.</summary>
[Long]
public sealed class QueueCostTests
{
    private const int Samples = 20;

    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
    public async Task Queue_cost_per_item_is_similar_with_200_and_2000_items_in_flight()
    {
        (Cost few, Cost many) = (await MeasureAsync(inWork: 200), await MeasureAsync(inWork: 2000));

        string both = $"With 200 in work: {few}. With 2,000: {many}.";
        TestContext.Current.TestOutputHelper?.WriteLine(both);
        Assert.True(many.KeysPerNewItem <= few.KeysPerNewItem * 1.1, both);
        // An item that has come back is found by bisection.
        Assert.True(many.KeysPerReturnedItem <= few.KeysPerReturnedItem * 2, both);
        Assert.Equal(few.Writes, many.Writes);
    }

    private static async Task<Cost> MeasureAsync(int inWork)
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members: 1);
        MeteredStore store = new(cluster.Members[0]);
        for (int i = 0; i < inWork + 2 * Samples; i++)
            await store.Queues.EnqueueAsync("jobs", KeyRange.Bytes($"{i}"));
        List<QueueItem> held = [];
        while (held.Count < inWork)
            held.Add((await store.Queues.TakeAsync("jobs", NoWait))!);

        (long keysBefore, long writesBefore) = store.Totals;
        for (int i = 0; i < Samples; i++)
            await CompleteNextAsync($"{inWork + i}");
        long keysBetween = store.Totals.KeysRead;
        foreach (QueueItem item in held.Where((_, index) => (index + 1) % (inWork / Samples) == 0))
        {
            await item.ReleaseAsync();
            await CompleteNextAsync(item.ValueText);
        }
        return new Cost((keysBetween - keysBefore) / Samples, (store.Totals.KeysRead - keysBetween) / Samples, store.Totals.Writes - writesBefore);

        async Task CompleteNextAsync(string expected)
        {
            QueueItem next = (await store.Queues.TakeAsync("jobs", NoWait))!;
            Assert.Equal(expected, next.ValueText);
            await next.CompleteAsync();
        }
    }

    private sealed record Cost(long KeysPerNewItem, long KeysPerReturnedItem, long Writes);
}
