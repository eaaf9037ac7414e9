using RaftKv.Node.Limits;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/admission.md. A latency that the load has caused must not pass for that of a slow flush.</summary>
public sealed class LatencyEstimateTests
{
    private const int WriteBytes = 25_000;

    [Fact]
    public void The_first_part_of_a_large_batch_does_not_raise_the_base_latency()
    {
        BaseLatencyEstimator estimator = new();
        estimator.Add(Millis(100), WriteBytes, loadBytes: WriteBytes, bytesPerSecond: 250_000, now: Millis(100));

        estimator.Add(Millis(1400), WriteBytes, loadBytes: 200_000, bytesPerSecond: 140_000, now: Millis(2000));
        estimator.Add(Millis(1500), WriteBytes, loadBytes: 800_000, bytesPerSecond: 530_000, now: Millis(2100));

        Assert.InRange(estimator.Latency, TimeSpan.Zero, Millis(100));
    }

    [Theory]
    [InlineData(900, 4, true)]
    [InlineData(530, 4, false)]
    [InlineData(900, 1, false)]
    public void Only_more_own_bytes_in_a_later_batch_show_that_growth_costs_nothing(int completedAt, int writeCount, bool isShown)
    {
        CompletionStatistics statistics = new();
        statistics.AddLatency(Admit(at: 0), Millis(100), loadBytes: WriteBytes, now: Millis(100));
        statistics.AddLatency(Admit(at: 99), Millis(401), loadBytes: 150_000, now: Millis(500));

        AdmissionSample write = Admit(at: completedAt - 400);
        for (int count = 0; count < writeCount; count++)
            statistics.AddLatency(write, Millis(400), loadBytes: 600_000, now: Millis(completedAt));

        Assert.Equal(isShown, statistics.LatencyOfLoad < Millis(100));

        AdmissionSample Admit(int at) => new(Millis(at), TimeSpan.Zero, WriteBytes, 4 * WriteBytes, statistics.CompletedBytes, 0, TimeSpan.Zero);
    }

    private static TimeSpan Millis(int count) => TimeSpan.FromMilliseconds(count);
}
