using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Many callers update one key. They share flushes, keep their own results, and no replica starves.</summary>
public sealed class HotKeyTests
{
    private const string Key = "hot";
    private const long SlowFlushMicros = 20_000;

    private static readonly JsonTypeInfo<long?> Number = JsonSerializerOptions.Default.GetTypeInfo<long?>();
    private static readonly JsonTypeInfo<string> Words = JsonSerializerOptions.Default.GetTypeInfo<string>();

    public static MatrixTheoryData<string, long, int> Loads => new(["update", "counter"], [0, SlowFlushMicros], [3, 63]);

    [Long, Slow]
    [Theory, MemberData(nameof(Loads)), InlineData("transaction", 0, 3), InlineData("transaction", SlowFlushMicros, 3)]
    public void Each_of_three_busy_replicas_gets_its_share_of_the_writes(string kind, long flushMicros, int callers) =>
        RunOnThree(flushMicros, async member =>
        {
            long start = member.Cluster.NowMicros;
            (long slowest, long total) = (0, 0);
            long[] counts = new long[3];
            // The first writer does not know yet that it has competitors, so its first burst is not counted.
            (int skipped, int counted) = (15 * callers, 100 * callers);

            await Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
            {
                while (total < skipped + counted)
                {
                    long before = member.Cluster.NowMicros;
                    await IncrementAsync(member.Stores[caller % 3], kind);
                    slowest = Math.Max(slowest, member.Cluster.NowMicros - before);
                    counts[caller % 3] += ++total > skipped ? 1 : 0;
                }
            }));

            double perSecond = total * 1e6 / (member.Cluster.NowMicros - start);
            TestContext.Current.TestOutputHelper?.WriteLine($"{string.Join(' ', counts)}; {perSecond:0}/s; slowest {slowest / 1000} ms");
            Assert.Equal(total, await member.Store.Counters.GetAsync(Key));
            // An optimistic transaction also pauses when it loses, so it uses less of the time that the winner leaves.
            Assert.InRange(counts.Min(), counts.Sum() / (kind == "transaction" ? 5 : 4), total);
            Assert.InRange(slowest, 0, 3_000_000);
            Assert.InRange(perSecond, 4 * callers, double.MaxValue);
        });

    [Long, Slow]
    [Theory, InlineData("update", "update"), InlineData("counter", "counter"), InlineData("update", "transaction")]
    [InlineData("transaction", "update"), InlineData("transaction", "transaction")]
    public void An_occasional_write_on_a_follower_does_not_starve_behind_a_busy_leader(string busyKind, string kind) =>
        RunOnThree(SlowFlushMicros, async member =>
        {
            long end = member.Cluster.NowMicros + 60_000_000;
            Task busy = Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
            {
                while (member.Cluster.NowMicros < end)
                    await IncrementAsync(member.Store, busyKind);
            }));

            for (int i = 0; i < 5; i++)
            {
                await member.SettleAsync();
                long start = member.Cluster.NowMicros;
                await IncrementAsync(member.Stores.First(store => store != member.Store), kind);
                Assert.InRange(member.Cluster.NowMicros - start, 0, 2_500_000);
            }
            end = 0;
            await busy;
        });

    [Theory, InlineData(false), InlineData(true)]
    public void Concurrent_updates_share_flushes_and_each_has_its_own_revision(bool isRemote) => SimulatedMember.Run(async member =>
    {
        IKeyValueStore store = isRemote ? new InterposedClient(member.Store) : member.Store;
        long revision = (await store.PutAsync(Key, "0")).Revision;
        member.Cluster.Nodes[0].Conditions.FlushDelayMicros = SlowFlushMicros;
        long start = member.Cluster.NowMicros;

        long?[] results = await Task.WhenAll(Enumerable.Range(0, 64).Select(_ => UpdateAsync(store, static old => old + 1)));

        Assert.InRange(member.Cluster.NowMicros - start, 0, 4 * SlowFlushMicros);
        Assert.Equal(64, results.Distinct().Count());
        foreach (long? result in results)
            Assert.Equal($"{result}", (await store.GetAsync(Key, new ReadOptions { Revision = revision + result!.Value }))!.ValueText);
    });

    [Fact]
    public void An_exception_or_a_cancellation_ends_only_its_own_update() => SimulatedMember.Run(async member =>
    {
        using CancellationTokenSource cancel = new();
        Task<long?> first = UpdateAsync(member.Store, static _ => 1);
        Task<long?> throwing = UpdateAsync(member.Store, static _ => throw new FormatException());
        Task<long?> canceled = member.Store.UpdateAsync(Key, Number, static old => old + 10, cancel.Token).AsTask();
        Task<long?> last = UpdateAsync(member.Store, static old => old + 100);

        cancel.Cancel();
        await member.SettleAsync();

        Assert.IsType<FormatException>(throwing.Exception?.InnerException);
        Assert.True(canceled.IsCanceled);
        Assert.Equal((1, 101), (await first, await last));
    });

    [Theory, InlineData(WriteOutcome.NotApplied), InlineData(WriteOutcome.Unknown)]
    public void No_result_or_exception_comes_from_the_value_of_an_update_that_failed(WriteOutcome outcome) => SimulatedMember.Run(async member =>
    {
        await member.Store.PutAsync(Key, "0");
        RaftKvException lost = new("No response.", outcome);
        int commits = 0;
        InterposedClient store = new(member.Store)
        {
            Before = call => call == "Transact" && ++commits == 1 ? Task.FromException(lost) : Task.CompletedTask,
        };

        Task<long?> failing = UpdateAsync(store, static old => old + 100);
        Task<long?> strict = UpdateAsync(store, static old => old >= 100 ? throw new OverflowException() : old + 1);
        long?[] results = await Task.WhenAll(strict, UpdateAsync(store, static old => old + 1));

        Assert.Same(lost, failing.Exception?.InnerException);
        Assert.Equal([1, 2], results.Order());
    });

    [Fact]
    public void Concurrent_updates_keep_the_lease_until_one_of_them_deletes_the_key() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync(Key, "0", new PutOptions { Lease = lease });

        await Task.WhenAll(IncrementAsync(store, "update"), IncrementAsync(store, "update"));
        Assert.Equal(lease, (await store.GetAsync(Key))!.Lease);
        await Task.WhenAll(UpdateAsync(store, static _ => null), IncrementAsync(store, "update"), IncrementAsync(store, "update"));

        Assert.True(await store.GetAsync(Key) is { ValueText: "2", Lease: 0 });
    });

    [Fact]
    public void Each_function_runs_in_its_callers_execution_context() => SimulatedMember.Run(async member =>
    {
        AsyncLocal<long> caller = new();

        long?[] results = await Task.WhenAll(Enumerable.Range(1, 3).Select(async number =>
        {
            caller.Value = number;
            return await UpdateAsync(member.Store, _ => caller.Value);
        }));

        Assert.Equal([1, 2, 3], results);
    });

    [Fact]
    public void Concurrent_updates_of_a_value_that_grows_large_are_all_applied() => SimulatedMember.Run(async member =>
    {
        string part = new('x', 1500);

        await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => member.Store.UpdateAsync(Key, Words, old => old + part).AsTask()));

        Assert.Equal((6 * part.Length) + 2, (await member.Store.GetAsync(Key))!.Value.Length);
    });

    [Fact]
    public void A_hung_update_blocks_the_others_only_briefly() => SimulatedMember.Run(async member =>
    {
        int calls = 0;
        InterposedClient store = new(member.Store) { Before = _ => ++calls == 1 ? new TaskCompletionSource().Task : Task.CompletedTask };
        Task<long?> hung = UpdateAsync(store, static _ => 1);

        Assert.Equal(2, await UpdateAsync(store, static _ => 2));
        Assert.False(hung.IsCompleted);
    });

    [Fact]
    public void Without_a_quorum_the_timeouts_of_waiting_updates_do_not_add_up() => RunOnThree(0, async member =>
    {
        foreach (SimulatedNode node in member.Cluster.Nodes.Where(node => node != member.Cluster.Leader))
            node.Pause();
        long start = member.Cluster.NowMicros;

        Task<long?>[] calls = [.. Enumerable.Range(0, 64).Select(_ => UpdateAsync(member.Store, static _ => 1))];
        await member.UntilAsync(() => calls.All(static call => call.IsCompleted), "all updates have failed");

        Assert.InRange(member.Cluster.NowMicros - start, 0, 12_000_000);
        Assert.All(calls, static call => Assert.True(call.Exception?.InnerException is RaftKvException { Outcome: WriteOutcome.NotApplied }));
    });

    private static void RunOnThree(long flushMicros, Func<SimulatedMember, Task> test) => SimulatedMember.Run(members: 3, leaseTime: null, member =>
    {
        foreach (SimulatedNode node in member.Cluster.Nodes)
            node.Conditions.FlushDelayMicros = flushMicros;
        return test(member);
    });

    private static Task<long?> UpdateAsync(IKeyValueStore store, Func<long?, long?> update) => store.UpdateAsync(Key, Number, update).AsTask();

    private static Task IncrementAsync(IKeyValueStore store, string kind) => kind switch
    {
        "update" => UpdateAsync(store, static old => (old ?? 0) + 1),
        "counter" => store.Counters.AddAsync(Key).AsTask(),
        _ => store.TransactAsync(static async keys => keys.Put(Key, (await keys.GetAsync(Key, Number) ?? 0) + 1, Number)).AsTask(),
    };
}
