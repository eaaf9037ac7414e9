using RaftKv.Node.Discovery;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>Source: docs/reference/metrics.md, events 131 and 142.</summary>
public sealed class WaitWarningTests
{
    [Fact]
    public void A_replica_reports_at_once_that_it_waits_for_peers_but_warns_only_after_a_minute()
    {
        using PeersWorld world = new(seed: 1);
        SimulatedReplica alone = world.Start(null, world.FreeAddress());

        world.Run(55_000);
        Assert.Equal([DiscoveryLogKind.WaitReason], alone.LoggedKinds);
        world.Run(15_000);

        Assert.Contains(DiscoveryLogKind.LastingWaitReason, alone.LoggedKinds);
    }
}
