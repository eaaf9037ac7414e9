using RaftKv.Housekeeping;

namespace RaftKv.Tests.Housekeeping;

/// <summary>Source: <see cref="StoreOptionsBase.HistoryTimeMax"/>.</summary>
public sealed class RevisionAgeTrackerTests
{
    [Fact]
    public void A_revision_becomes_old_after_the_retention_time_and_at_most_a_sixteenth_later()
    {
        RevisionAgeTracker samples = new(TimeSpan.FromSeconds(160));
        for (int second = 0; second < 2000; second++)
        {
            samples.Record(TimeSpan.FromSeconds(second), revision: 1000 + second);

            Assert.InRange(samples.NewestExpiredRevision, second < 160 ? 0 : 1000 + second - 170, Math.Max(0, 1000 + second - 160));
        }
    }
}
