using Microsoft.Extensions.Time.Testing;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>What one item costs three replicas, with ten times the handlers, the backlog and the delayed items.</summary>
/// <remarks>It runs alone, because a handler also reads each item's trace context while any test of the process listens to traces.</remarks>
[Long]
[Collection(nameof(HandlerCostTests))]
[CollectionDefinition(nameof(HandlerCostTests), DisableParallelization = true)]
public sealed class HandlerCostTests
{
    [Theory]
    [InlineData(2, 300, 2.2)]
    [InlineData(20, 300, 1.6)]
    [InlineData(20, 3000, 1.2)]
    public void Draining_costs_no_more_per_item_with_more_handlers_or_a_longer_backlog(int handlers, int items, double entriesMax) =>
        SimulatedMember.Run(3, null, async member =>
        {
            await EnqueueAsync(member.Store, Enumerable.Range(0, items));
            Fleet fleet = new(member);

            Cost cost = await fleet.MeasureAsync(items, () => fleet.StartWorkers(handlers));

            Assert.True(cost.Entries <= entriesMax && cost.Requests <= entriesMax + 1.2 && cost.Keys <= 5, $"{cost}");
        });

    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    public void A_due_item_costs_the_same_among_ten_times_the_delayed_items(int scale)
    {
        FakeTimeProvider time = new();
        SimulatedMember.Run(3, time, async member =>
        {
            for (int i = 0; i < 100; i++)
            {
                await EnqueueAsync(member.Store, [i], TimeSpan.FromHours(2));
                await EnqueueAsync(member.Store, Enumerable.Range(0, 3 * scale), TimeSpan.FromDays(1));
            }
            Fleet fleet = new(member);
            fleet.StartWorkers(handlers: 8);

            Cost cost = await fleet.MeasureAsync(100, () => time.Advance(TimeSpan.FromHours(2) + TimeSpan.FromSeconds(1)));

            Assert.True(cost is { Entries: <= 2.2, Requests: <= 3.6, Keys: <= 5 }, $"{cost}");
        });
    }

    [Fact]
    public void Idle_handlers_with_a_delayed_item_write_nothing() => SimulatedMember.Run(3, null, async member =>
    {
        await EnqueueAsync(member.Store, [1], TimeSpan.FromDays(1));
        new Fleet(member).StartWorkers(handlers: 4);
        await member.SettleAsync();
        long revision = member.Store.Status.Revision;

        for (int second = 0; second < 30; second++)
            await member.SettleAsync();

        Assert.Equal(revision, member.Store.Status.Revision);
    });

    private sealed record Cost(double Entries, double Requests, double Keys, long AllocatedBytes);

    private sealed class Fleet(SimulatedMember member)
    {
        private readonly InterposedMember[] _stores = [.. member.Stores.Select(static store => new InterposedMember(store))];
        private int _handled;

        public void StartWorkers(int handlers) => Array.ForEach(
            _stores,
            store => Start<int>(store, new() { ConcurrencyMax = handlers, TimeToLive = TimeSpan.FromDays(1) }, _ => Task.FromResult(++_handled)));

        public async Task<Cost> MeasureAsync(int items, Action begin)
        {
            // The status reports the applied index with a delay.
            await member.SettleAsync();
            long[] before = ReadTotals();
            begin();
            await member.UntilAsync(() => _handled == items, "all items are handled");
            await member.SettleAsync();
            double[] each = [.. ReadTotals().Zip(before, (end, start) => Math.Round((double)(end - start) / items, 2))];
            Cost cost = new(each[0], each[1], each[2], (long)each[3]);
            TestContext.Current.TestOutputHelper?.WriteLine($"{cost}");
            return cost;
        }

        private long[] ReadTotals() =>
        [
            member.Store.Status.Applied.Value, _stores.Sum(static store => store.Calls.Count), _stores.Sum(static store => store.KeysReturned),
            GC.GetAllocatedBytesForCurrentThread(),
        ];
    }
}
