using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="CatchUpThrottle"/>.</summary>
public sealed class CatchUpThrottleTests
{
    private readonly ManualTime _time = new();

    [Fact]
    public void Reads_are_limited_to_the_minimum_rate_while_nothing_is_written()
    {
        CatchUpThrottle pace = new(1000, _time);
        Assert.Equal(TimeSpan.FromSeconds(1), pace.ReserveAndGetDelay(1000));
        Assert.Equal(TimeSpan.FromSeconds(1.5), pace.ReserveAndGetDelay(500));
        _time.Now += TimeSpan.FromSeconds(10);
        Assert.Equal(TimeSpan.FromSeconds(0.1), pace.ReserveAndGetDelay(100));
    }

    [Fact]
    public void The_read_rate_is_always_a_multiple_of_the_write_rate()
    {
        CatchUpThrottle pace = new(1000, _time);
        pace.RecordWrite(10_000);
        _time.Now += TimeSpan.FromSeconds(1);
        Assert.Equal(TimeSpan.FromSeconds(1.0 / CatchUpThrottle.ReadToWriteRateRatio), pace.ReserveAndGetDelay(10_000));
        _time.Now += TimeSpan.FromSeconds(1);
        Assert.Equal(TimeSpan.FromSeconds(1), pace.ReserveAndGetDelay(1000));
    }

    [Fact]
    public void Reads_are_not_delayed_without_a_rate_limit()
    {
        CatchUpThrottle pace = new(0, _time);
        Assert.Equal(TimeSpan.Zero, pace.ReserveAndGetDelay(long.MaxValue));
    }
}
