using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>The cost of one item with N and with 10 N items in work.</summary>
[Long]
public sealed class QueueCostTests
{
    private const int Samples = 20;

    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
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
