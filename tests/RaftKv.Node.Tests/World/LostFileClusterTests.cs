using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>A member that has lost files gets all data back from its peers, or refuses to start.</summary>
public sealed class LostFileClusterTests
{
    private const int Writes = 12;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_loss_of_any_file_is_repaired_or_refused(bool hasCheckpoint) => LoseFiles(hasCheckpoint, pairs: false);

    [Theory]
    [Long]
    [InlineData(false)]
    [InlineData(true)]
    public void The_loss_of_any_two_files_is_repaired_or_refused(bool hasCheckpoint) => LoseFiles(hasCheckpoint, pairs: true);

    [Theory]
    [InlineData("wal/")]
    [InlineData("store/checkpoint")]
    public void A_deleted_log_or_checkpoint_is_repaired(string prefix)
    {
        (SimulatedCluster cluster, SimulatedNode node, _) = Write(hasCheckpoint: true);
        node.RestoreDisk(Without(FileLoss.FilesOf(node.Disk), prefix));

        node.Start();

        cluster.RunUntil(() => HasAllData(node));
    }

    [Fact]
    public void Members_that_all_lost_their_checkpoints_resume_when_the_files_are_put_back()
    {
        (SimulatedCluster cluster, _, _) = Write(hasCheckpoint: true);
        List<byte[]> checkpoints = [.. cluster.Nodes.Select(node => node.Disk.ReadFile("store/checkpoint"))];
        foreach (SimulatedNode node in cluster.Nodes)
            node.RestoreDisk(Without(FileLoss.FilesOf(node.Disk), "store/"));
        cluster.Heal();
        cluster.Run(5_000_000);
        Assert.All(cluster.Nodes, node => Assert.True(node.Driver!.IsRebuilding));

        foreach ((SimulatedNode node, byte[] checkpoint) in cluster.Nodes.Zip(checkpoints))
        {
            node.Crash();
            node.Disk.WriteFile("store/checkpoint", checkpoint);
        }
        cluster.Heal();

        cluster.RunUntil(() => cluster.Nodes.All(HasAllData));
    }

    private static Dictionary<string, byte[]> Without(Dictionary<string, byte[]> files, string prefix) =>
        files.Where(file => !file.Key.StartsWith(prefix, StringComparison.Ordinal)).ToDictionary();

    private static void LoseFiles(bool hasCheckpoint, bool pairs)
    {
        (_, SimulatedNode sample, Dictionary<string, byte[]> olderFiles) = Write(hasCheckpoint);
        Dictionary<string, byte[]> files = FileLoss.FilesOf(sample.Disk);
        List<string> failures = [];
        foreach (FileLoss[] losses in FileLoss.All(files, olderFiles, pairs))
        {
            (SimulatedCluster cluster, SimulatedNode node, _) = Write(hasCheckpoint);
            node.RestoreDisk(FileLoss.Apply(files, losses));
            if (losses.Any(loss => loss is { Path: "identity", Content: [] }))
            {
                node.Start();
                Assert.Contains("the identity file has an invalid length", node.StartFailure?.Message, StringComparison.Ordinal);
                continue;
            }
            try
            {
                RestartUntilRepaired(cluster, node);
            }
            catch (Exception failure) when (failure is RaftKvException or SimulationException)
            {
                // A state that is ahead of the log, or has neither log nor identity, may be another cluster's. Only an operator may discard it.
                bool mayRefuse = losses.Any(loss => loss is { IsOfLog: true, IsOlderCopy: true } or { Path: "log.created" })
                    || (losses.Any(loss => loss.IsOfLog) && losses.Any(loss => loss.Path == "identity"));
                if (!mayRefuse || !failure.Message.Contains("move the data directory aside", StringComparison.Ordinal))
                    failures.Add($"{string.Join(", ", losses.AsEnumerable())}: {failure.Message}");
            }
        }
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    // A member stops when the leader reveals that its log went back in time, and the next start repairs the log.
    private static void RestartUntilRepaired(SimulatedCluster cluster, SimulatedNode node)
    {
        node.Start();
        cluster.RunUntil(() => !node.IsWorking || HasAllData(node));
        if (node.IsWorking)
            return;
        cluster.Run(100_000);
        node.Kill();
        node.Start();
        cluster.RunUntil(() => HasAllData(node));
    }

    private static bool HasAllData(SimulatedNode node) =>
        SimulatedList.IsReady(node) && ((HashChainStateMachine)node.Machine!).AppliedCommandCount == Writes;

    // Returns a follower, and its files after half of the writes. Every call gives the same result.
    private static (SimulatedCluster Cluster, SimulatedNode Follower, Dictionary<string, byte[]> OlderFiles) Write(bool hasCheckpoint)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = 1,
            Formats = SimulatedList.Today,
            ReleaseEntriesMin = 1,
            OpenMachine = (_, _) => new HashChainStateMachine(static (_, _) => { }) { CheckpointBytes = hasCheckpoint ? 1 : long.MaxValue },
        });
        cluster.RunUntil(() => cluster.Nodes.All(node => SimulatedList.IsReady(node) && SimulatedList.Members(node).Identity != 0));
        SimulatedNode follower = SimulatedList.Followers(cluster)[0];
        Dictionary<string, byte[]> olderFiles = [];
        for (int half = 0; half < 2; half++)
        {
            olderFiles = FileLoss.FilesOf(follower.Disk);
            for (int i = 0; i < Writes / 2; i++)
            {
                byte[] command = new byte[hasCheckpoint ? 9000 : 10];
                cluster.Random.NextBytes(command);
                SimulatedProposal proposal = cluster.Leader!.Propose(command);
                cluster.RunUntil(() => proposal.Result is not null);
            }
            cluster.Run(2_000_000);
        }
        Assert.Equal(hasCheckpoint, follower.Driver!.Status.Base != LogPosition.Zero);
        return (cluster, follower, olderFiles);
    }
}
