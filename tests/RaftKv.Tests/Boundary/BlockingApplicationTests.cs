using RaftKv.Coordination;
using RaftKv.Tests.Coordination;
using RaftKv.Watch;

namespace RaftKv.Tests.Boundary;

/// <summary>Source: docs/guarantees.md, "Your code". These tests block threads that the whole process shares, so they run alone.</summary>
[Collection(nameof(StarvedPoolTests))]
public sealed class BlockingApplicationTests
{
    [Fact]
    public async Task A_caller_whose_task_scheduler_has_completed_does_not_stop_the_member()
    {
        await using OneMember member = await OneMember.OpenAsync();
        ConcurrentExclusiveSchedulerPair schedulers = new();

        await Task.Factory.StartNew(
            () =>
            {
                schedulers.Complete();
                for (int i = 0; i < 100; i++)
                    _ = member.PutAsync("k");
            },
            CancellationToken.None, TaskCreationOptions.None, schedulers.ExclusiveScheduler);

        await Until.True(async () => (await member.Store.GetAsync("k"))?.Version == 100, "all puts are applied");
        await member.PutAsync("last");
        Assert.False(member.Store.Completion.IsCompleted);
    }

    [Fact]
    public void Disposing_a_watch_set_ends_its_wait() => SimulatedMember.Run(async member =>
    {
        WatchSet watches = member.Store.OpenWatches();
        Task waiting = watches.WaitAsync();

        watches.Dispose();

        Assert.True(waiting.IsCompletedSuccessfully);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => watches.WaitAsync());
    });

    [Fact]
    public async Task A_release_can_be_awaited_twice()
    {
        await using OneMember member = await OneMember.OpenAsync();
#pragma warning disable CA2012 // Programs rely on this although they should not.
        ValueTask<ReleaseOutcome> release = (await member.Store.Locks.AcquireAsync("a")).ReleaseAsync();

        Assert.Equal([ReleaseOutcome.Released, ReleaseOutcome.Released], await Task.WhenAll(release.AsTask(), release.AsTask()));
#pragma warning restore CA2012
    }

    [Long]
    [Fact]
    public async Task A_decorator_that_blocks_in_its_calls_and_its_cancellation_callbacks_does_not_delay_the_loss_of_locks()
    {
        await using OneMember member = await OneMember.OpenAsync();
        TaskCompletionSource unblocked = new();
        PassThrough store = new(member.Store);
        LockHandle first = await store.Locks.AcquireAsync("a", new LockOptions { TimeToLive = TimeSpan.FromSeconds(1) });
        LockHandle second = await store.Locks.AcquireAsync("b", new LockOptions { TimeToLive = TimeSpan.FromSeconds(2) });
        store.Before = (_, token) =>
        {
            token.Register(unblocked.Task.Wait);
            unblocked.Task.Wait(CancellationToken.None);
        };
        try
        {
            await Until.True(() => first.Lost.IsCancellationRequested && second.Lost.IsCancellationRequested, "both holders are notified");
        }
        finally
        {
            unblocked.SetResult();
        }
    }

    [Long]
    [Fact]
    public async Task More_blocked_continuations_than_threads_delay_no_renewal_and_do_not_deadlock()
    {
        const int Callers = 1000;
        await using OneMember member = await OneMember.OpenAsync();
        LockHandle held = await new PassThrough(member.Store).Locks.AcquireAsync("a");
        TaskCompletionSource unblocked = new();
        int blocked = 0;
        Task[] callers = [.. Enumerable.Range(0, Callers).Select(_ => member.Store.Barriers.SignalAndWaitAsync("b", Callers + 1).AsTask()
            .ContinueWith(Block, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default))];

        await Task.Factory.StartNew(WaitForRenewal, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        await Task.WhenAll(callers).WaitAsync(Until.WaitLimit, TimeProvider.System);
        Assert.Equal(Callers, (await member.Store.GetAsync("k"))!.Version);

        void Block(Task passed)
        {
            Interlocked.Increment(ref blocked);
            unblocked.Task.Wait();
            member.Store.PutAsync("k", "").AsTask().Wait();
        }

        void WaitForRenewal()
        {
            _ = member.Store.Barriers.SignalAndWaitAsync("b", Callers + 1).AsTask();
            bool isFull = SpinWait.SpinUntil(() => Volatile.Read(ref blocked) >= Environment.ProcessorCount + 256, Until.WaitLimit);
            long renewedAt = held.WaitEntry.Lease.RenewalSentAt;
            bool isRenewed = SpinWait.SpinUntil(() => held.WaitEntry.Lease.RenewalSentAt != renewedAt, Until.WaitLimit);
            unblocked.SetResult();
            Assert.Equal((true, true), (isFull, isRenewed));
        }
    }
}
