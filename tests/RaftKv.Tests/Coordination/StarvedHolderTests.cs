using System.Diagnostics;
using RaftKv.Coordination;
using RaftKv.Node.Tests.Support;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>A lock in a process whose application waits in all threads of the process's pool.</summary>
[Collection(nameof(StarvedPoolTests))]
public sealed class StarvedHolderTests
{
    [Fact]
    public async Task A_lock_is_renewed_released_and_reacquired_while_the_thread_pool_is_starved()
    {
        await using OneMember member = await OneMember.OpenAsync();
        LockOptions brief = new() { TimeToLive = TimeSpan.FromSeconds(1) };
        LockHandle held = await member.Store.Locks.AcquireAsync("job", brief);
        await StarvedPool.During(() =>
        {
            Stopwatch all = Stopwatch.StartNew();
            while (all.Elapsed < 2 * brief.TimeToLive)
            {
                member.Store.PutAsync("k", "v").AsTask().Wait();
                Assert.True(held.IsHeld);
            }
            Assert.Equal(ReleaseOutcome.Released, held.ReleaseAsync().AsTask().Result);
            LockHandle next = member.Store.Locks.AcquireAsync("job", brief).AsTask().Result;
            next.DisposeAsync().AsTask().Wait();
        });
    }
}
