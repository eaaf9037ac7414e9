using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="CatchUpReadTracker"/>.</summary>
public sealed class CatchUpReadTrackerTests
{
    private readonly ManualTime _time = new();

    [Fact]
    public async Task A_throttled_read_that_is_requested_again_runs_and_is_charged_only_once()
    {
        CatchUpThrottle pace = new(1000, _time);
        CatchUpReadTracker reads = new(pace);
        Assert.True(reads.TryBeginRead(new LogIndex(5)));
        Task keptBack = reads.ThrottleAndEndReadAsync(new LogIndex(5), 2000).AsTask();
        for (int heartbeats = 0; heartbeats < 10; heartbeats++)
            Assert.False(reads.TryBeginRead(new LogIndex(5)));
        Assert.True(reads.TryBeginRead(new LogIndex(9)));
        Assert.False(keptBack.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(2));
        await keptBack;
        Assert.True(reads.TryBeginRead(new LogIndex(5)));
        Assert.Equal(TimeSpan.FromSeconds(1), pace.ReserveAndGetDelay(1000));
    }
}
