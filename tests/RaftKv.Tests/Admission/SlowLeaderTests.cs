using RaftKv.Testing.Stores;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/reference/limits.md, "A leader with slow links".</summary>
public sealed class SlowLeaderTests
{
    [Fact]
    public void A_leader_with_a_narrow_uplink_hands_over() => Assert.Null(SlowLeaderStory.Run(SlowLeaderPlot.UplinkOf20Kilobytes, seed: 1));

    [Long, Slow]
    [Theory]
    [InlineData(nameof(SlowLeaderPlot.UplinkOf20Kilobytes))]
    [InlineData(nameof(SlowLeaderPlot.UplinkOf1MegabitWithLargeValues))]
    [InlineData(nameof(SlowLeaderPlot.UplinkOf1MegabitWithSmallValues))]
    [InlineData(nameof(SlowLeaderPlot.LateMainConnections))]
    [InlineData(nameof(SlowLeaderPlot.LateResponses))]
    [InlineData(nameof(SlowLeaderPlot.NarrowDownlink))]
    [InlineData(nameof(SlowLeaderPlot.NarrowSeparateLinks))]
    [InlineData(nameof(SlowLeaderPlot.FiveVoters))]
    [InlineData(nameof(SlowLeaderPlot.ManyGroups))]
    [InlineData(nameof(SlowLeaderPlot.Witness))]
    [InlineData(nameof(SlowLeaderPlot.WitnessAndNarrowSeparateLinks))]
    [InlineData(nameof(SlowLeaderPlot.NarrowSuccessor))]
    [InlineData(nameof(SlowLeaderPlot.NarrowMemberIsElected))]
    public void A_quorum_with_good_links_and_disks_serves_within_a_bound(string plot) => AssertHolds(plot);

    [Long, Slow]
    [Theory]
    [InlineData(nameof(SlowLeaderPlot.AllUplinksOf1Megabit))]
    [InlineData(nameof(SlowLeaderPlot.OverloadOnEqualLinks))]
    [InlineData(nameof(SlowLeaderPlot.OverloadWithWitness))]
    [InlineData(nameof(SlowLeaderPlot.DistantFollower))]
    [InlineData(nameof(SlowLeaderPlot.SlowApply))]
    [InlineData(nameof(SlowLeaderPlot.SnapshotTransfer))]
    [InlineData(nameof(SlowLeaderPlot.FollowerWithHangingDisk))]
    public void The_leader_and_the_locks_stay_if_no_quorum_does_better(string plot) => AssertHolds(plot);

    [Long, Slow]
    [Theory]
    [InlineData(nameof(SlowLeaderPlot.UploadFollowsLeader))]
    [InlineData(nameof(SlowLeaderPlot.LateUploadFollowsLeader))]
    [InlineData(nameof(SlowLeaderPlot.UploadingSuccessorNarrows))]
    public void A_successor_that_inherits_an_upload_stays_unless_its_own_link_narrows(string plot) => AssertHolds(plot);

    private static void AssertHolds(string plot) => Assert.Empty(Enumerable.Range(0, Seeds.Rounds(2))
        .Select(round => SlowLeaderStory.Run(Enum.Parse<SlowLeaderPlot>(plot), Seeds.First + (ulong)round)).OfType<string>());
}
