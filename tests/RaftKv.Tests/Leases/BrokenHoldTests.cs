using RaftKv.Testing.Stores;

namespace RaftKv.Tests.Leases;

/// <summary>Source: docs/using/coordination.md, "A deleted key or a revoked lease".</summary>
public sealed class BrokenHoldTests
{
    [Fact]
    public void Holders_on_a_member_whose_disk_hangs_keep_their_holds_until_their_keys_are_deleted() => Assert.Null(BrokenHoldStory.Run(seed: 0));

    [Long, Slow]
    [Fact]
    public void No_holder_on_a_lagging_member_outlives_the_deletion_of_its_key_by_more_than_its_time_to_live()
    {
        IEnumerable<ulong> seeds = Enumerable.Range(0, Seeds.Rounds(4 * BrokenHoldStory.PlotCount)).Select(static i => Seeds.First + (ulong)i);

        string violations = string.Join('\n', seeds.Select(BrokenHoldStory.Run).OfType<string>());

        Assert.True(violations.Length == 0, violations);
    }
}
