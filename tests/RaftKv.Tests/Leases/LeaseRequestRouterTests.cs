using RaftKv.Commands;
using RaftKv.Leases;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>Source: <see cref="LeaseRequestRouter"/>.</summary>
public sealed class LeaseRequestRouterTests
{
    private const long Second = 1_000_000;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void A_renewal_succeeds_although_every_response_arrives_after_the_request_was_repeated()
    {
        StoreWorld world = new(seed: 1, format: MachineFormat.Newest);
        KeyValueStore follower = world.Store(world.Cluster.Nodes.First(node => node != world.Cluster.Leader));
        world.Run(follower.Leases.GrantAsync(TimeSpan.FromMinutes(1), 5, Cancel));

        // A renewal takes two round trips: one to the leader, and one to confirm its leadership.
        world.Cluster.Network.Faults = new() { DelayMicrosMin = Second / 4, DelayMicrosMax = Second / 4 };

        Assert.Equal(5, world.Run(follower.Leases.KeepAliveAsync(5, Cancel)).Id);
    }

    [Theory, InlineData(100, false), InlineData(100 - 16, false), InlineData(101, true), InlineData(-5_000_000_000, true)]
    public void The_late_copy_of_a_request_does_not_renew_its_lease_again(long secondRequestId, bool renews)
    {
        StoreWorld world = new(seed: 1, format: MachineFormat.Newest);
        SimulatedNode leader = world.Cluster.Leader!, follower = world.Cluster.Nodes.First(node => node != leader);
        world.Run(world.Store(leader).Leases.GrantAsync(TimeSpan.FromMinutes(1), 5, Cancel));

        foreach (long requestId in (long[])[100, secondRequestId])
        {
            ForwardedLeaseCallBatch batch = new([new LeaseRequest(5, IsKeepAlive: true)], static _ => { });
            follower.Requests!.SendDatagram(leader.Id, LeaseMessageCodec.EncodeRequest(requestId, batch.Calls, withKeys: false));
            world.Cluster.Run(3 * Second);
        }

        Assert.Equal(renews, world.Run(world.Store(leader).Leases.GetAsync(5, cancellationToken: Cancel))!.Remaining > TimeSpan.FromSeconds(56));
    }

    [Long]
    [Fact]
    public void A_flood_of_renewals_is_refused_beyond_the_limit_and_the_renewal_of_a_hold_passes_it()
    {
        StoreWorld world = new(seed: 1, format: MachineFormat.Newest);
        ILeases leases = world.Store(world.Cluster.Nodes.First(node => node != world.Cluster.Leader)).Leases;
        world.Run(leases.GrantAsync(TimeSpan.FromMinutes(1), 5, Cancel));

        Task[] flood = [.. Enumerable.Range(0, LeaseRequestRouter.OpenCallsMax).Select(_ => leases.KeepAliveAsync(5, Cancel).AsTask())];

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => world.Run(leases.KeepAliveAsync(5, Cancel)));
        Assert.Equal((RaftKvError.Busy, WriteOutcome.NotApplied), (refusal.Error, refusal.Outcome));
        world.Run(HoldRenewalScope.KeepAliveAsync(leases, 5));
        Assert.False(flood[flood.Length / 2].IsCompleted);
        world.Complete(new ValueTask(Task.WhenAll(flood)));
        Assert.Equal(5, world.Run(leases.KeepAliveAsync(5, Cancel)).Id);
    }

    [Fact]
    public void A_response_to_a_members_previous_process_does_not_renew_another_lease()
    {
        StoreWorld world = new(seed: 1, format: MachineFormat.Newest);
        SimulatedCluster cluster = world.Cluster;
        SimulatedNode leader = cluster.Leader!;
        SimulatedNode[] followers = [.. cluster.Nodes.Where(node => node != leader)];
        SimulatedNode restarted = followers[0];
        world.Run(world.Store(leader).Leases.GrantAsync(TimeSpan.FromSeconds(20), 5, Cancel));
        // After this long without a renewal, the leader logs the next one before it responds. The hanging disks delay that response.
        cluster.Run(10 * Second);
        leader.Conditions.DiskHangs = followers[1].Conditions.DiskHangs = true;
        _ = world.Store(restarted).Leases.KeepAliveAsync(5, Cancel).AsTask();
        cluster.Run(Second / 20);
        restarted.Kill();
        restarted.Start();
        cluster.RunUntil(() => restarted.Requests!.Leader == leader.Id);

        cluster.Network.Clog(restarted.Id, leader.Id);
        ValueTask<LeaseGrant> unknown = world.Store(restarted).Leases.KeepAliveAsync(6, Cancel);
        leader.EndHang();
        followers[1].EndHang();
        cluster.Run(Second / 5);
        cluster.Network.Heal();

        Assert.Equal(RaftKvError.LeaseNotFound, Assert.Throws<RaftKvException>(() => world.Run(unknown)).Error);
    }
}
