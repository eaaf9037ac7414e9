using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing;
using RaftKv.Tests.Coordination;

namespace RaftKv.Tests.Limits;

/// <summary>A flood of calls can occupy the thread of their timers, or the thread pool. Raft's ticks and the timers of holds need neither.</summary>
[Collection(nameof(StarvedPoolTests))]
public sealed class BusyTimerTests
{
    private static readonly LockOptions Brief = new() { TimeToLive = TimeSpan.FromSeconds(8) };

    [Fact, Long]
    public async Task While_the_timers_of_calls_stall_an_isolated_leader_steps_down_and_loses_its_lock()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync();
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        LockHandle held = await leader.Locks.AcquireAsync("lock", Brief);

        await WhileTimersStallAsync(leader, async () =>
        {
            cluster.Partition(leader);

            await Until.True(() => held.Lost.IsCancellationRequested, "the holder is notified");
            await Until.True(() => leader.Status.Role != Role.Leader, "the leader steps down");
        });
    }

    [Fact, Long]
    public async Task While_the_timers_of_calls_stall_a_lock_is_renewed()
    {
        await using OneMember member = await OneMember.OpenAsync();
        InterposedMember store = new(member.Store);
        await using LockHandle held = await store.Locks.AcquireAsync("lock", Brief);

        await WhileTimersStallAsync(member.Store, () =>
        {
            store.Calls.Clear();
            return Until.True(() => store.Calls.Contains("KeepAlive"), "the lock is renewed");
        });

        Assert.True(held.IsHeld);
    }

    // Like a client, a store that does not reveal its member has the clock whose timers run on the thread pool.
    [Fact, Long]
    public async Task With_a_starved_thread_pool_the_holder_of_a_remote_lock_is_notified()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Interposed store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("lock", Brief);

        await StarvedPool.During(() =>
        {
            // Each thread that the pool adds would run the overdue timers before it is blocked.
            ThreadPool.GetMinThreads(out int blockedThreads, out _);
            ThreadPool.GetMaxThreads(out int workersMax, out int othersMax);
            ThreadPool.SetMaxThreads(blockedThreads, othersMax);
            store.Before = Interposed.NoLeader;

            bool isNotified = SpinWait.SpinUntil(() => held.Lost.IsCancellationRequested, OneMember.RequestTime);

            ThreadPool.SetMaxThreads(workersMax, othersMax);
            Assert.True(isNotified);
        });
    }

    private static async Task WhileTimersStallAsync(KeyValueStore store, Func<Task> test)
    {
        TaskCompletionSource stalled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource resumed = new();
        using ITimer timer = store.TimeProvider.CreateTimer(Stall, null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        try
        {
            await stalled.Task;
            await test();
        }
        finally
        {
            resumed.SetResult();
        }

        void Stall(object? state)
        {
            stalled.SetResult();
            resumed.Task.Wait();
        }
    }
}
