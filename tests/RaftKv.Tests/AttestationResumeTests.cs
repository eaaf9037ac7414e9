using RaftKv.Commands;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>No leader lasts for a whole pass over the store, and its end is compared nevertheless.</summary>
public sealed class AttestationResumeTests
{
    private const int SliceTicks = 10;
    private const int Slices = 4;

    [Theory, Long, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public void Attestation_resumes_after_a_leader_change_and_after_a_restart_of_all_members(bool restartsAll)
    {
        StoreWorld world = new(seed: 1, attestationTicks: SliceTicks, format: MachineFormat.Newest);
        for (int key = 0; key < 10 * Slices; key++)
            world.Run(world.Store(world.Cluster.Leader!).PutAsync(KeyRange.ToUtf8($"{key:D2}"), Incompressible.Bytes(400_000)));
        SimulatedNode odd = world.Cluster.Nodes.First(node => node != world.Cluster.Leader);
        (bool hasCompared, bool hasDiverged) = (false, false);
        world.Cluster.TraceLine = line => hasCompared |= line.Contains("is sound at", StringComparison.Ordinal);
        world.Cluster.OnStateEvent = (node, kind) => hasDiverged |= node == odd && kind == StateMachineEventKind.Diverged;
        Storage.Mvcc.MvccStore store = ((KeyValueStateMachine)odd.Machine!).Store;
        world.Cluster.RunUntil(() => store.Revision == world.Store(world.Cluster.Leader!).Status.Revision);
        using (Storage.Mvcc.MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.PutBlob([0xFF], "the last slice"u8);
            batch.Commit(store.Applied);
        }

        for (int terms = 0; terms < 3 * Slices && !hasDiverged; terms++)
        {
            hasCompared = false;
            BeginTerm(world, restartsAll);
            world.Cluster.RunUntil(() => hasCompared || hasDiverged);
            world.Cluster.Run(100_000);
        }

        Assert.True(hasDiverged);
    }

    private static void BeginTerm(StoreWorld world, bool restartsAll)
    {
        SimulatedNode leader = world.Cluster.Leader!;
        if (!restartsAll)
        {
            leader.TransferLeadership();
            world.NextLeader(leader);
            return;
        }
        foreach (SimulatedNode node in world.Cluster.Nodes)
        {
            ((KeyValueStateMachine)node.Machine!).Close(writesCheckpoint: true);
            node.Kill();
        }
        foreach (SimulatedNode node in world.Cluster.Nodes)
            node.Start();
    }
}
