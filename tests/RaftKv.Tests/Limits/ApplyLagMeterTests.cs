using RaftKv.Calls;
using RaftKv.Raft;

namespace RaftKv.Tests.Limits;

/// <summary>Source: docs/internals/admission.md, "Waiters".</summary>
public sealed class ApplyLagMeterTests
{
    [Theory]
    [InlineData(1000, 1000, 1000, 1.0)]
    [InlineData(0, 1000, 500, 4.0)]
    [InlineData(0, 1000, 800, 1.0)]
    public void The_estimate_is_the_time_that_the_backlog_needs(int backlog, int commitsPerSecond, int appliesPerSecond, double seconds)
    {
        TimeSpan lag = Run(backlog, commitsPerSecond, appliesPerSecond, steps: 40);

        Assert.InRange(lag.TotalSeconds, 0.85 * seconds, 1.15 * seconds);
    }

    [Theory]
    [InlineData(10, 0.5)]
    [InlineData(50_000, 1.5)]
    public void A_stall_counts_at_most_three_times_and_only_with_a_large_backlog(int commitsPerSecond, double seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), Run(backlog: 1, commitsPerSecond, appliesPerSecond: 0, steps: 5));

    // Measures every 100 ms.
    private static TimeSpan Run(int backlog, int commitsPerSecond, int appliesPerSecond, int steps)
    {
        ManualTime time = new();
        ApplyLagMeter meter = new(time);
        for (int step = 0; ; step++, time.Advance(TimeSpan.FromMilliseconds(100)))
        {
            TimeSpan lag = meter.Measure(new LogIndex(backlog + (step * commitsPerSecond / 10)), new LogIndex(step * appliesPerSecond / 10));
            if (step == steps)
                return lag;
        }
    }
}
