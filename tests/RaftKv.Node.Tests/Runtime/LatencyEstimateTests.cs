using RaftKv.Node.Limits;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/admission.md. A latency that the load has caused must not pass for that of a slow flush.</summary>
public sealed class LatencyEstimateTests
{
    private const int WriteBytes = 25_000;

    [Theory]
    [InlineData(800_000, false)]
    [InlineData(2 * WriteBytes, true)]
    public void A_silence_measures_the_base_latency_only_if_its_whole_batch_is_light(int batchBytes, bool isMeasured)
    {
        SilenceMeter silences = new();
        BaseLatencyEstimator estimator = new();
        estimator.AddWrite(new LoadedDelay(Millis(1500), 800_000, MeasuredAt: Millis(1500)), highestLatency: Millis(1500));
        silences.OnAdmitted(new AdmissionSample(Millis(1500), TimeSpan.Zero, WriteBytes, WriteBytes, 0, ClusterBytes: 0, TimeSpan.Zero));

        // The batch includes the writes of other writers, and arrives in two parts.
        Observe(at: 2900, clusterBytes: WriteBytes, hasCompleted: true);
        Observe(at: 2930, clusterBytes: batchBytes, hasCompleted: false);
        Observe(at: 3000, clusterBytes: batchBytes, hasCompleted: false);

        Assert.Equal(isMeasured ? Millis(1400) : TimeSpan.Zero, estimator.Latency);

        void Observe(int at, long clusterBytes, bool hasCompleted) =>
            estimator.Update(silences.Observe(new ObservedLoad(Millis(at), 0, clusterBytes), hasCompleted), WriteBytes, Millis(at));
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
