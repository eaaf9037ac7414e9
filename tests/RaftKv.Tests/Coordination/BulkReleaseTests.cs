using RaftKv.Coordination;
using RaftKv.Raft;
using static RaftKv.Tests.Coordination.PartitionFleet;

namespace RaftKv.Tests.Coordination;

/// <summary>Source: docs/using/partitions.md, "What partitions cost".</summary>
public sealed class BulkReleaseTests
{
    [Theory, Slow]
    [InlineData(1, 256)]
    [InlineData(2, 256)]
    [InlineData(2, Partitions.CountMax, Traits = ["Category", "Long"])]
    public void Partitions_that_move_cost_no_renewal_and_no_hold_and_hide_no_loss(ulong seed, int count) =>
        Assert.Null(BulkReleaseStory.Run(seed, count));

    [Long, Slow]
    [Fact]
    public void No_timing_of_a_bulk_release_costs_a_renewal_or_a_hold() => Assert.Empty(
        Enumerable.Range(0, Seeds.Rounds(3 * BulkReleaseStory.PlotCount)).Select(static i => BulkReleaseStory.Run(Seeds.First + (ulong)i))
            .OfType<string>());

    [Fact]
    public void A_renewal_that_all_releases_overtake_is_repeated_once() => SimulatedMember.Run(async member =>
    {
        PartitionFleet fleet = new(member);
        InterposedMember slow = new(member.Store);
        Replica first = fleet.Start(slow, 200);
        await fleet.BalanceAsync(200, first);
        TaskCompletionSource released = new();
        int renewals = 0;
        slow.Before = call => call == "KeepAlive" && ++renewals == 1 ? released.Task : Task.CompletedTask;
        await member.UntilAsync(() => renewals == 1, "a renewal is in flight");

        await fleet.BalanceAsync(200, first, fleet.Start(member.Store, 200));
        released.SetResult();
        await member.DelayAsync(Second / 10);

        Assert.Equal((2, 300), (renewals, fleet.Calls.Count));
    });

    [Fact]
    public void The_leader_reads_the_keys_of_a_lease_once_while_a_lagging_replica_finds_many_deleted_ones() =>
        SimulatedMember.Run(members: 3, leaseTime: null, async member =>
        {
            const int count = 1024;
            PartitionFleet fleet = new(member);
            (int index, KeyValueStore follower) = member.Stores.Index().First(static entry => entry.Item.Status.Role != Role.Leader);
            Replica replica = fleet.Start(follower, count);
            await fleet.BalanceAsync(count, replica);
            member.Cluster.Nodes[index].Conditions.DiskHangs = true;
            await member.Store.DeleteAsync(KeyRange.Between(Keys.OwnerRange(count, 0).Start, Keys.OwnerRange(count, count / 2).Start));
            long allocatedBefore = GC.GetAllocatedBytesForCurrentThread();

            await member.UntilAsync(() => fleet.ShareOf(replica) == count / 2, "the losses are found");

            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, 30 << 20);
        });
}
