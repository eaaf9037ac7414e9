using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="LeaderLeaseClock"/> and <see cref="GroupDriverRunner"/>; Raft thesis 6.4.1.</summary>
public sealed class LeaderLeaseClockTests
{
    [Fact]
    public void Each_elapsed_tick_is_returned_once_however_late()
    {
        ManualTime time = new();
        LeaderLeaseClock lease = new(time, TimeSpan.FromMilliseconds(100));
        time.Now += TimeSpan.FromMilliseconds(99);
        Assert.Equal(0, lease.TakeElapsedTicks());
        time.Now += TimeSpan.FromMilliseconds(1);
        Assert.Equal(1, lease.TakeElapsedTicks());
        Assert.Equal(0, lease.TakeElapsedTicks());
        time.Now += TimeSpan.FromSeconds(3);
        Assert.Equal(30, lease.TakeElapsedTicks());
    }

    // The process pauses after sending the heartbeat that the lease starts from, and the follower's promise not to vote expires meanwhile.
    [Theory]
    [InlineData(0, false, true)]
    [InlineData(5, false, false)]
    [InlineData(0, true, false)]
    public void Lease_reads_are_not_used_after_a_pause_or_if_a_peer_disables_them(int seconds, bool differs, bool isHeld)
    {
        ManualTime time = new();
        TimeSpan tick = TimeSpan.FromMilliseconds(100);
        using LeasedLeader member = new(time, tick) { HasPeerWithoutLeaseReads = differs };
        bool hasPaused = false;
        member.Sending = message =>
        {
            if (hasPaused || message is not Heartbeat)
                return;
            hasPaused = true;
            time.Now += TimeSpan.FromSeconds(seconds);
        };
        for (int ticks = 0; ticks < 100 && member.Driver.Commit == LogIndex.Zero; ticks++)
        {
            time.Now += tick;
            member.Input(TickInput.Instance);
        }
        Assert.True(hasPaused);
        int requested = 0;
        member.Sending = message => requested += message is Heartbeat ? 1 : 0;
        using NodeMetrics metrics = new(new RaftNodeOptions());
        AwaitableReadRequest read = AwaitableReadRequest.Rent(new RequestLimiter(1, new MemoryQuota(1 << 20)), metrics);
        member.Input(read);
        Assert.Equal((isHeld, isHeld), (read.Task.IsCompletedSuccessfully, requested == 0));
    }

    [Fact]
    public void Time_before_leadership_produces_no_ticks()
    {
        ManualTime time = new();
        LeaderLeaseClock lease = new(time, TimeSpan.FromMilliseconds(100));
        time.Now += TimeSpan.FromSeconds(3);
        lease.Restart();
        Assert.Equal(0, lease.TakeElapsedTicks());
    }
}
