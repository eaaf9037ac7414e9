using RaftKv.Diagnostics;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Limits;

/// <summary>The hash of a large store takes longer than any fixed timeout.</summary>
public sealed class SlowHashTests
{
    private const long Second = 1_000_000;

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Diagnostics_wait_for_a_hash_as_long_as_it_makes_progress(bool makesProgress)
    {
        StoreWorld world = new(seed: 1, members: 2);
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        SimulatedNode slow = world.Cluster.Nodes.First(node => node != world.Cluster.Leader);
        (long hashReadyAt, long progress) = (world.Cluster.NowMicros + (70 * Second), 0);
        // The slow member's store is replaced by one that only responds to diagnostics.
        slow.Crash();
        slow.Start();
        slow.Requests!.ReceiveDatagrams((from, datagram) =>
        {
            if (DiagnosticsDatagram.Decode(datagram.Span) is not { } request || (request.HashRevision > 0 && world.Cluster.NowMicros < hashReadyAt))
                return;
            MemberFacts facts = new() { Id = slow.Id.Value, Revision = 1, HashProgress = makesProgress ? ++progress : 0 };
            facts.Hash = request.HashRevision > 0 ? new HashFacts(0, 1, 7) : null;
            slow.Requests!.SendDatagram(from, (request with { Facts = facts }).Encode());
        });
        world.Cluster.Run(Second);

        Task<string> collecting = store.Diagnostics.CollectAsync(withHashes: true);
        world.Cluster.RunUntil(() => collecting.IsCompleted, 80 * Second);

        Assert.Equal(makesProgress, ClusterFacts.Parse(world.Run(new ValueTask<string>(collecting))).FactsOf(slow.Id.Value)!.Hash is not null);
    }
}
