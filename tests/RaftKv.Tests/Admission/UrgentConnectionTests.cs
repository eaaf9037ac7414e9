using RaftKv.Testing.Stores;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/reference/limits.md, "Overload".</summary>
public sealed class UrgentConnectionTests
{
    [Fact]
    public void A_large_entry_on_narrow_links_causes_no_election() => Assert.Null(NarrowLinkStory.Run(seed: 2));

    [Long, Slow]
    [Fact]
    public void Urgent_connections_keep_locks_and_the_leader_but_hide_no_lag_and_no_dead_connection()
    {
        IEnumerable<ulong> seeds = Enumerable.Range(0, Seeds.Rounds(NarrowLinkStory.PlotCount)).Select(static i => Seeds.First + (ulong)i);

        Assert.Empty(seeds.Select(NarrowLinkStory.Run).OfType<string>());
    }
}
