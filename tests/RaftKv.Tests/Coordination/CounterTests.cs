using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Counters as <see cref="Counters"/> promises them.</summary>
public sealed class CounterTests
{
    [Fact]
    public void Concurrent_additions_are_all_counted_and_return_distinct_values() => SimulatedMember.Run(async member =>
    {
        InterposedClient[] processes = [new(member.Store), new(member.Store)];

        long[] numbers = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => processes[i % 2].Counters.AddAsync("orders").AsTask()));

        Assert.Equal(Enumerable.Range(1, 200).Select(number => (long)number), numbers.Order());
        Assert.Equal(200, await processes[0].Counters.GetAsync("orders"));
        Assert.Equal("200", (await member.Store.GetAsync("orders"))!.ValueText);
        await member.SettleAsync();
        // What is asked for while a write is under way goes together.
        Assert.All(processes, store => Assert.InRange(store.Calls.Count(call => call == "Transact"), 1, 50));
    });

    [Fact]
    public void A_counter_for_each_second_admits_its_limit_on_three_replicas_and_then_expires() => SimulatedMember.Run(3, null, async member =>
    {
        const int Limit = 10;
        List<Task<(long Second, bool IsAdmitted)>> requests = [];
        await member.DelayAsync(1_000_000 - member.Cluster.NowMicros % 1_000_000);

        for (int request = 0; request < 30 * 25; request++)
        {
            requests.Add(EnterAsync(member.Stores[request % 3]));
            await member.DelayAsync(40_000);
        }

        Assert.Equal(
            Enumerable.Repeat(Limit, 30),
            (await Task.WhenAll(requests)).Where(static r => r.IsAdmitted).CountBy(static r => r.Second).Select(static second => second.Value));
        await member.UntilAsync(async () => await member.Store.CountAsync(KeyRange.Prefix("rates/")) == 0, "the counters have expired");

        async Task<(long, bool)> EnterAsync(KeyValueStore store)
        {
            long second = member.Cluster.NowMicros / 1_000_000;
            return (second, await store.Counters.AddAsync($"rates/{second}", 1, TimeSpan.FromSeconds(20)) <= Limit);
        }
    });

    [Fact]
    public async Task A_counter_starts_at_zero_and_accepts_negative_amounts()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Counters counters = member.Store.Counters;

        Assert.Equal(0, await counters.GetAsync("stock"));
        Assert.Equal(-3, await counters.AddAsync("stock", -3));
        Assert.Equal(7, await counters.AddAsync("stock", 10));
    }

    [Fact]
    public async Task An_overflow_fails_only_its_own_caller_among_concurrent_ones()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("full", $"{long.MaxValue - 1}");
        TaskCompletionSource gathered = new();
        Interposed store = new(member.Store) { After = _ => gathered.Task };
        long[] amounts = [1, 1, -1, long.MaxValue, -1];

        Task<long>[] calls = [.. amounts.Select(amount => store.Counters.AddAsync("full", amount).AsTask())];
        gathered.SetResult();

        await Assert.ThrowsAsync<OverflowException>(() => calls[1]);
        await Assert.ThrowsAsync<OverflowException>(() => calls[3]);
        Assert.Equal((long.MaxValue, long.MaxValue - 1, long.MaxValue - 2), (await calls[0], await calls[2], await calls[4]));
    }

    [Fact]
    public async Task An_overflow_or_a_nonnumeric_value_throws_and_leaves_the_key_unchanged()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await store.PutAsync("full", $"{long.MaxValue}");
        await store.PutAsync("name", "Ada");

        await Assert.ThrowsAsync<OverflowException>(() => store.Counters.AddAsync("full").AsTask());
        Assert.Contains("'name'", (await Assert.ThrowsAsync<FormatException>(() => store.Counters.AddAsync("name").AsTask())).Message,
            StringComparison.Ordinal);
        await Assert.ThrowsAsync<FormatException>(() => store.Counters.GetAsync("name").AsTask());

        Assert.Equal(long.MaxValue - 1, await store.Counters.AddAsync("full", -1));
        Assert.Equal("Ada", (await store.GetAsync("name"))!.ValueText);
    }
}
