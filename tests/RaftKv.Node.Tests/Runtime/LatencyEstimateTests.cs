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
            estimator.Update(silences.Observe(new(Millis(at), 0, clusterBytes), hasCompleted, countsOwnSilences: false), WriteBytes, Millis(at));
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

    [Theory]
    [InlineData(false, 300, 100_000)]
    [InlineData(true, 900, 600_000)]
    public void A_writer_with_a_long_backlog_counts_the_load_until_its_own_completion(bool countsOwnSilences, int millis, long loadBytes)
    {
        SilenceMeter silences = new();
        silences.OnAdmitted(new AdmissionSample(TimeSpan.Zero, TimeSpan.Zero, WriteBytes, WriteBytes, 0, ClusterBytes: 0, TimeSpan.Zero));
        List<LoadedDelay?> measured = [];

        // A burst delays all responses for 300 ms, and then they flow at the link's rate.
        for (int at = 100; at <= 900; at += 100)
        {
            ObservedLoad load = new(Millis(at), WriteBytes, ClusterBytes: Math.Max(0, at - 300) * 1000L);
            measured.Add(silences.Observe(load, hasCompleted: at == 900, countsOwnSilences));
        }
        measured.Add(silences.Observe(new ObservedLoad(Millis(950), 0, 600_000), hasCompleted: false, countsOwnSilences));

        LoadedDelay longest = measured.OfType<LoadedDelay>().MaxBy(static silence => silence.Duration);
        Assert.Equal((Millis(millis), loadBytes), (longest.Duration, longest.Bytes));
    }

    [Theory]
    [InlineData(false, 1000, 2)]
    [InlineData(true, 1000, 7)]
    [InlineData(true, 700, null)]
    public void An_overloaded_writer_accepts_only_a_latency_that_has_stayed_for_five_seconds(bool isOverloaded, int fifthMillis, int? acceptedAt)
    {
        IneffectiveShrinkDetector detector = new();
        detector.OnShrinking(windowBytes: 100_000, Millis(1000), isOverloaded, now: Millis(1000));
        List<int?> accepted = [];

        for (int second = 2; second <= 10; second++)
        {
            TimeSpan latency = Millis(second == 5 ? fifthMillis : 1000);
            if (detector.OnCompleted(Millis(1000 * second) - latency, latency, Millis(1000 * second)) == (100_000, Millis(1000)))
                accepted.Add(second);
        }

        Assert.Equal(acceptedAt, accepted.SingleOrDefault());
    }

    [Theory]
    [InlineData(100_000, 200, true)]
    [InlineData(100_000, 800, false)]
    [InlineData(900_000, 200, false)]
    public void The_capacity_has_fallen_if_shrinking_cures_the_latency_and_the_throughput_stays_low(int flightBytes, int millis, bool hasFallen)
    {
        SteadyRateMeter meter = new();
        Complete(bytes: 1_000_000, flightBytes: 1000, admittedAt: 990, latency: 10, wait: 0);
        Complete(WriteBytes, flightBytes, admittedAt: 1000, latency: 1000, wait: 0);

        Assert.Equal(hasFallen, Complete(WriteBytes, WriteBytes, admittedAt: 2000, millis, wait: 900));
        Assert.Equal(1_000_000, meter.BytesPerSecond);

        bool Complete(int bytes, int flightBytes, int admittedAt, int latency, int wait) => meter.OnCompleted(
            new AdmissionSample(Millis(admittedAt), Millis(wait), bytes, bytes, 0, 0, TimeSpan.Zero), flightBytes, Millis(admittedAt + latency));
    }

    [Fact]
    public void A_probe_ages_only_while_it_is_in_flight()
    {
        ShrinkProbe probe = new();
        probe.OnShrinking();
        probe.OnAdmitted(Millis(500));
        probe.OnAdmitted(Millis(600));
        probe.OnCompleted(admittedAt: Millis(400));
        Assert.Equal(Millis(1500), probe.AgeAt(Millis(2000)));

        probe.OnWindowEmpty();
        Assert.Equal(TimeSpan.Zero, probe.AgeAt(Millis(2000)));
    }

    [Theory]
    [InlineData(10, 300, true)]
    [InlineData(10, 120, false)]
    [InlineData(2000, 0, false)]
    public void Only_writes_that_keep_falling_behind_show_saturation(int firstLatencyMillis, int riseMillis, bool isSaturated)
    {
        SaturationDetector detector = new();
        TimeSpan now = TimeSpan.Zero;
        foreach (int number in Enumerable.Range(1, 10))
        {
            now = Millis((100 * number) + firstLatencyMillis + (riseMillis * number));
            detector.OnCompleted(new AdmissionSample(Millis(100 * number), TimeSpan.Zero, WriteBytes, WriteBytes, 0, 0, TimeSpan.Zero), now);
        }

        Assert.Equal(1 + (riseMillis / 100.0), detector.Slowdown, tolerance: 0.3);
        Assert.Equal(isSaturated, detector.IsSaturated(now));
        Assert.False(detector.IsSaturated(now + Millis(5000)));
    }

    private static TimeSpan Millis(int count) => TimeSpan.FromMilliseconds(count);
}
