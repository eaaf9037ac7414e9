using RaftKv.Commands;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/internals/admission.md, "Writes that time out".</summary>
public sealed class TimedOutWriteTests
{
    private const int Megabit = 125_000;

    // The leader's uplink carries each value twice.
    [Long, Slow]
    [Theory]
    [InlineData("followers", 16_000, 70), InlineData("all", 4000, 70), InlineData("all", 64_000, 120), InlineData("leader", 16_000, 70)]
    [InlineData("nodes", 16_000, 70)]
    public void Half_of_the_capacity_is_acknowledged_after_all_uplinks_have_fallen_to_a_tenth_of_the_load(
        string writers, int valueBytes, int drainedAt)
    {
        const int measuredSeconds = 30;
        AdmissionWorld world = new(members: 3);
        SimulatedNode[] nodes = [.. world.Cluster.Nodes];
        int[] members = [.. Enumerable.Range(0, 3).Where(i => writers is "all" or "nodes" || (nodes[i] == world.Node) == (writers == "leader"))];
        LinkBandwidthLimiter links = world.Cluster.Network.BandwidthLimiter;
        links.QueueMicrosMax = long.MaxValue;
        byte[] value = new byte[valueBytes];
        new Random(1).NextBytes(value);
        world.Repeat(10.0 * Megabit / valueBytes, until: drainedAt + measuredSeconds, Put);
        world.At(3, () => Array.ForEach(nodes, node => links.SetUplink(node.Id, Megabit)));
        world.Cluster.Run(drainedAt * 1_000_000L);
        world.Run();

        int successes = world.Calls.Count(call => call.StartedAt >= drainedAt && call.HasSucceeded);
        Assert.InRange(2.0 * successes * valueBytes / measuredSeconds / Megabit, 0.5, 1.2);

        void Put(int number)
        {
            (int member, string key) = (members[number % members.Length], $"{number % 16}");
            if (writers == "nodes")
                world.Track(nodes[member].Requests!.ProposeAsync(CommandCodec.Encode(new OperationCommand(Operation.Put(key, value)))));
            else
                world.Track(world.AllStores[member].PutAsync(key, value));
        }
    }

    // While the leader's messages are late, a follower repeats no forward. It cannot tell at once whether they are lost or queued.
    [Theory, InlineData(0, 6), InlineData(3, 0.3)]
    public void Dropped_forwards_block_no_later_write(double lastingDelaySeconds, double cutSeconds)
    {
        AdmissionWorld world = new(members: 3, usesFollower: true);
        SimulatedNetwork network = world.Cluster.Network;
        SimulatedNode leader = world.Cluster.Leader!;
        byte[] value = new byte[64_000];
        new Random(1).NextBytes(value);
        world.Repeat(2, until: 5, step => network.BandwidthLimiter.SetMainDelay(
            leader.Id, world.Node.Id, (long)(Math.Min(step / 2.0, lastingDelaySeconds) * 1e6)));
        world.At(3, () => world.Track(world.Store.PutAsync("first", "")));
        world.At(10, () =>
        {
            network.Cut(world.Node.Id, leader.Id);
            for (int number = 0; number < 10; number++)
                world.Track(world.Store.PutAsync($"{number}", value));
        });
        world.At(10 + cutSeconds, network.Heal);
        world.At(17 + lastingDelaySeconds, () => world.Track(world.Store.PutAsync("later", value)));
        world.Run();

        Assert.InRange(world.Calls.Count(static call => call.Failure is { Outcome: WriteOutcome.Unknown }), 2, 10);
        Assert.True(world.Calls[^1].HasSucceeded, world.Calls[^1].Failure?.Message);
        Assert.InRange(world.Calls[^1].Seconds, 0, lastingDelaySeconds + 0.5);
    }
}
