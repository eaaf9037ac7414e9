using RaftKv.Node.Tests.Support;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Start;

/// <summary>A member whose settings do not tell how many voters there are tries to repair a lost log.</summary>
public sealed class TwoVoterLossTests
{
    private const string Segment = "wal/0000000000000000001.wal";

    private static readonly byte[] Garbage = [.. Enumerable.Repeat((byte)'x', 65536)];

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public void One_of_two_voters_is_told_the_way_out_and_keeps_its_old_log(int initialMembers, bool isLogMissing)
    {
        SimulatedCluster cluster = Resize(initialMembers, voters: 2);
        SimulatedNode node = cluster.Nodes[1];

        Dictionary<string, byte[]> intactFiles = LoseLog(cluster, node, isLogMissing);

        cluster.RunUntil(() => node.Driver!.NotReadyReason!.Contains("force-new-cluster", StringComparison.Ordinal));
        Assert.Contains("as in a cluster of two voters", node.Propose([1]).Failure?.Message, StringComparison.Ordinal);
        Assert.True(isLogMissing || node.Disk.ReadFile(Segment + ".damaged").SequenceEqual(Garbage));
        node.RestoreDisk(intactFiles);
        node.Start();
        cluster.RunUntil(() => SimulatedList.IsReady(node));
    }

    [Fact]
    public void One_of_three_voters_repairs_itself_even_if_the_others_return_late()
    {
        SimulatedCluster cluster = Resize(initialMembers: 1, voters: 3);
        SimulatedNode node = cluster.Nodes[1];
        cluster.Nodes[2].Crash();
        LoseLog(cluster, node, isLogMissing: false);
        cluster.RunUntil(() => node.Driver!.NotReadyReason!.Contains("Start them", StringComparison.Ordinal));

        cluster.Nodes[2].Start();

        cluster.RunUntil(() => SimulatedList.IsReady(node));
    }

    private static SimulatedCluster Resize(int initialMembers, int voters)
    {
        SimulatedCluster cluster = SimulatedList.Settled(seed: 1, initialMembers);
        foreach (SimulatedNode surplus in cluster.Nodes.Skip(voters))
            Assert.Null(SimulatedList.Change(cluster, MembershipChange.Remove(surplus.Id)));
        while (cluster.Nodes.Count < voters)
        {
            SimulatedNode added = cluster.AddNode();
            Assert.Null(SimulatedList.Change(cluster, MembershipChange.Add(added.Id, SimulatedCluster.AddressOf(added.Id))));
        }
        cluster.Run(2_000_000);
        Assert.Equal(voters, SimulatedList.Members(cluster.Nodes[1]).Voters.Length);
        return cluster;
    }

    private static Dictionary<string, byte[]> LoseLog(SimulatedCluster cluster, SimulatedNode node, bool isLogMissing)
    {
        Dictionary<string, byte[]> files = FileLoss.FilesOf(node.Disk);
        node.RestoreDisk(FileLoss.Apply(files, new FileLoss(Segment, isLogMissing ? null : Garbage)));
        cluster.RunUntil(() => cluster.Leader is null);
        node.Start();
        return files;
    }
}
