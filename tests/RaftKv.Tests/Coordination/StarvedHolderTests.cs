using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>A lock in a process whose application waits in all threads of the process's pool.</summary>
[Collection(nameof(StarvedPoolTests))]
public sealed class StarvedHolderTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_lock_is_renewed_released_and_reacquired_while_the_thread_pool_is_starved(bool isDecorated)
    {
        SteppedClock clock = new();
        await using OneMember member = await OneMember.OpenAsync(leaseTime: clock);
        IKeyValueStore store = isDecorated ? new PassThrough(member.Store) : member.Store;
        LockOptions brief = new() { TimeToLive = TimeSpan.FromSeconds(1) };
        LockHandle held = await store.Locks.AcquireAsync("job", brief);
        await StarvedPool.During(() =>
        {
            while (clock.GetElapsedTime(0) < 2 * brief.TimeToLive)
            {
                clock.Advance(0.4 * brief.TimeToLive);
                Assert.True(
                    SpinWait.SpinUntil(() => held.WaitEntry.Lease.RenewalSentAt == clock.GetTimestamp(), Until.WaitLimit), "No renewal succeeded.");
                store.PutAsync("k", "v").AsTask().Wait();
                Assert.True(held.IsHeld);
            }
            Assert.Equal(ReleaseOutcome.Released, held.ReleaseAsync().AsTask().Result);
            LockHandle next = store.Locks.AcquireAsync("job", brief).AsTask().Result;
            next.DisposeAsync().AsTask().Wait();
        });
    }

    // Its timers are the system's, which need the thread pool. Only the member's own timer can therefore renew the lease.
    private sealed class SteppedClock : TimeProvider
    {
        private long _ticks;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Volatile.Read(ref _ticks);

        public void Advance(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);
    }
}
