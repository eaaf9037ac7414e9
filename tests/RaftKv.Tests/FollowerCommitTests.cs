using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Source: docs/internals/divergence.md, commits by followers. The members run in virtual time.</summary>
public sealed class FollowerCommitTests
{
    private const long TripMicros = ZonedCluster.TripMicros;
    private const long SecondMicros = 1_000_000;

    private readonly ZonedCluster _zones = new();

    private SimulatedCluster Cluster => _zones.Cluster;

    private KeyValueStore OtherFollower => _zones.Stores[2];

    [Fact]
    public void A_put_on_a_follower_takes_one_round_trip()
    {
        Put(_zones.Follower, "first");

        for (int i = 0; i < 20; i++)
            Assert.Equal(1, Put(_zones.Follower, $"{i}"), tolerance: 0.05);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    public void A_read_beside_steady_writes_on_a_follower_keeps_its_round_trips_and_sees_every_acknowledged_write(int reader, double trips)
    {
        long acknowledged = 0;
        _ = KeepWritingAsync();
        _zones.Cluster.Run(5 * TripMicros);

        for (int i = 1; i <= 20; i++)
        {
            Cluster.Run(i * TripMicros / 20);
            long revisionMin = acknowledged;
            Task<RangeResult>? read = null;
            Assert.Equal(trips, _zones.CountTrips(() => read = _zones.Stores[reader].RangeAsync(KeyRange.Prefix("k")).AsTask()), tolerance: 0.05);
            Assert.InRange(_zones.Wait(new ValueTask<RangeResult>(read!)).Revision, revisionMin, long.MaxValue);
        }
        Assert.InRange(acknowledged, 30, long.MaxValue);

        async Task KeepWritingAsync()
        {
            while (true)
                acknowledged = (await _zones.Follower.PutAsync("k", "v").ConfigureAwait(false)).Revision;
        }
    }

    [Fact]
    public void A_read_on_the_leader_waits_for_a_write_that_only_a_follower_knows_to_be_committed()
    {
        PutWithoutAcknowledgements();

        Task<KeyValue?> read = _zones.Leader.GetAsync("k").AsTask();
        Cluster.Run(5 * TripMicros);
        Assert.False(read.IsCompleted);

        Cluster.Network.Heal();
        Assert.Equal("unknown to the leader", _zones.Wait(new ValueTask<KeyValue?>(read))?.ValueText);
    }

    [Fact]
    public void A_read_on_the_leader_does_not_wait_for_a_reported_write_that_no_follower_has_flushed()
    {
        Put(_zones.Follower, "first");
        Cluster.Run(5 * TripMicros);
        NodeOf(_zones.Follower).Conditions.DiskHangs = true;
        NodeOf(OtherFollower).Conditions.DiskHangs = true;
        long reportCount = Cluster.DurabilityReports.Count;
        Task put = _zones.Follower.PutAsync("k", "unflushed").AsTask();
        Cluster.Run(2 * TripMicros);
        Assert.Equal(reportCount + 1, Cluster.DurabilityReports.Count);

        Assert.Equal(1, _zones.CountTrips(() => _zones.Leader.GetAsync("k").AsTask()), tolerance: 0.05);
        Assert.False(put.IsCompleted);
    }

    [Fact]
    public void A_follower_waits_for_the_leader_while_the_other_follower_lags()
    {
        Put(_zones.Follower, "first");
        NodeOf(OtherFollower).Conditions.DiskHangs = true;
        Put(_zones.Follower, "unflushed");
        Cluster.Run(SecondMicros / 2);
        Assert.Equal(2, Put(_zones.Follower, "lagging"), tolerance: 0.05);

        NodeOf(OtherFollower).EndHang();
        Cluster.Run(SecondMicros / 2);
        Assert.Equal(1, Put(_zones.Follower, "caught up"), tolerance: 0.05);
    }

    [Fact]
    public void A_leader_saves_its_last_backup_only_after_it_has_applied_what_a_follower_acknowledged()
    {
        PutWithoutAcknowledgements();
        LogIndex acknowledged = NodeOf(_zones.Follower).Driver!.Applied;
        SimulatedNode leader = Cluster.Leader!;

        Task mayClose = leader.EndDrain();
        Cluster.Run(2 * TripMicros);
        Assert.False(mayClose.IsCompleted);

        Cluster.Network.Heal();
        _zones.Wait(mayClose);
        Assert.True(leader.Driver!.Applied >= acknowledged);
    }

    [Fact]
    public void A_leader_closes_in_time_although_it_cannot_commit_what_a_follower_acknowledged()
    {
        PutWithoutAcknowledgements();

        Task mayClose = Cluster.Leader!.EndDrain();
        Cluster.Run(2 * SecondMicros);

        Assert.True(mayClose.IsCompletedSuccessfully);
    }

    // The other follower still responds to heartbeats, so the leader keeps its quorum.
    private void PutWithoutAcknowledgements()
    {
        Put(_zones.Follower, "first");
        Cluster.Run(5 * TripMicros);
        NodeOf(OtherFollower).Conditions.DiskHangs = true;
        Task put = _zones.Follower.PutAsync("k", "unknown to the leader").AsTask();
        Cluster.Run(3 * TripMicros / 4);
        Cluster.Network.Clog(_zones.Follower.Status.NodeId, _zones.Leader.Status.NodeId);
        _zones.Wait(put);
    }

    private double Put(KeyValueStore store, string value) => _zones.CountTrips(() => store.PutAsync("k", value).AsTask());

    private SimulatedNode NodeOf(KeyValueStore store) => Cluster.Nodes.Single(node => node.Id == store.Status.NodeId);
}
