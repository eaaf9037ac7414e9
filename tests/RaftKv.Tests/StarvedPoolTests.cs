using System.Diagnostics;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Tests.Objects;

namespace RaftKv.Tests;

/// <summary>Three stores in a process whose application waits in all threads of the process's pool.</summary>
[Collection(nameof(StarvedPoolTests))]
[CollectionDefinition(nameof(StarvedPoolTests), DisableParallelization = true)]
public sealed class StarvedPoolTests
{
    private static readonly TimeSpan InTime = TimeSpan.FromSeconds(5);

    [Fact]
    [Long]
    public async Task With_a_starved_thread_pool_blocking_calls_complete_and_the_leader_stays()
    {
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);
        KeyValueStore leader = trio.Stores[await trio.UntilLeaderAsync()];
        long term = leader.Status.Term.Value;
        await StarvedPool.During(() =>
        {
            Stopwatch all = Stopwatch.StartNew();
            for (int i = 0; all.Elapsed < TimeSpan.FromSeconds(4); i++)
            {
                KeyValueStore store = trio.Stores[i % 3];
                Stopwatch one = Stopwatch.StartNew();
                long revision = store.PutAsync("k", $"{i}").AsTask().GetAwaiter().GetResult().Revision;
                KeyValue? read = trio.Stores[(i + 1) % 3].GetAsync("k").AsTask().GetAwaiter().GetResult();
                Assert.Equal(($"{i}", revision), (read!.ValueText, read.ModRevision));
                Assert.InRange(one.Elapsed, TimeSpan.Zero, InTime);
            }
            Assert.Equal((Role.Leader, term), (leader.Status.Role, leader.Status.Term.Value));
            Stopwatch closing = Stopwatch.StartNew();
            leader.DisposeAsync().AsTask().Wait();
            Assert.InRange(closing.Elapsed, TimeSpan.Zero, InTime);
        });
    }

    [Long]
    [Fact]
    public async Task Object_commands_queries_and_snapshots_need_no_thread_pool_thread()
    {
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);
        await trio.UntilLeaderAsync();
        await StarvedPool.During(() =>
        {
            ReplicatedObject<Bank>[] banks = [.. trio.Stores.Select(ReplicatedObjectTests.Open)];
            for (int i = 1; i <= 6; i++)
            {
                Assert.True(banks[i % 3].ExecuteAsync(new Transfer("reserve", "a", 1)).AsTask().Wait(OneMember.RequestTime));
                Assert.True(banks[i % 3].SnapshotAsync().Wait(OneMember.RequestTime));
                Assert.Equal(i, banks[(i + 1) % 3].QueryAsync(bank => bank.Accounts["a"]).AsTask().GetAwaiter().GetResult());
            }
        });
    }

    // A request is completed on a thread of the library's, which must not be held up by whoever awaits it.
    [Long]
    [Fact]
    public async Task Application_code_continues_on_the_thread_pool()
    {
        await using Trio trio = await Trio.OpenAsync();
        for (int i = 0; i < 100; i++)
            Assert.True(await GoesOnInPoolAsync(trio.Stores[i % 3]));
    }

    private static async Task<bool> GoesOnInPoolAsync(KeyValueStore store)
    {
        await store.PutAsync("k", "v").ConfigureAwait(false);
        bool afterPut = Thread.CurrentThread.IsThreadPoolThread;
        await store.GetAsync("k").ConfigureAwait(false);
        return afterPut && Thread.CurrentThread.IsThreadPoolThread;
    }
}
