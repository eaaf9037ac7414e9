using RaftKv.Node.Threads;

namespace RaftKv.Node.Tests.Runtime;

public sealed class OptionalTimestampTests
{
    [Theory]
    [InlineData(-5)]
    [InlineData(0)]
    [InlineData(5)]
    public void Any_reading_of_the_clock_is_kept_until_it_is_set_again(long start)
    {
        (OptionalTimestamp timestamp, SecondsClock clock) = (new(), new() { Seconds = start });
        Assert.False(timestamp.IsSet);
        Assert.Null(timestamp.Elapsed(clock));

        Assert.True(timestamp.SetToNow(clock));
        clock.Seconds += 2;
        timestamp.SetToNowIfUnset(clock);

        Assert.True(timestamp.IsSet);
        Assert.Equal(TimeSpan.FromSeconds(2), timestamp.Elapsed(clock));
        Assert.False(timestamp.SetToNow(clock));
        Assert.Equal(TimeSpan.Zero, timestamp.Elapsed(clock));
    }

    private sealed class SecondsClock : TimeProvider
    {
        public long Seconds { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Seconds;
    }
}
