using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Members with an old list, over real transports. OldMemberListTests has the orders of events.</summary>
[Long]
public sealed class OldMemberListStartTests
{
    private const int RecordHeaderBytes = 64;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(JoinMethod.Peers)]
    [InlineData(JoinMethod.Added)]
    [InlineData(JoinMethod.CustomTransport)]
    public async Task An_older_copy_of_the_first_member_stops_when_it_meets_its_grown_cluster(JoinMethod method)
    {
        await using RecoveredNodes nodes = new(method, bySnapshot: false);
        await nodes.FillAsync();
        Dictionary<string, byte[]> copy =
            Directory.GetFiles(nodes.DirectoryOf(1), "*", SearchOption.AllDirectories).ToDictionary(static path => path, File.ReadAllBytes);
        await nodes.StartAsync(1);
        await nodes.GrowAndLoseFirstMemberAsync();
        Array.ForEach(Directory.GetFiles(nodes.DirectoryOf(1), "*", SearchOption.AllDirectories), File.Delete);
        foreach ((string path, byte[] content) in copy)
            await File.WriteAllBytesAsync(path, content, Token);

        await nodes.StartAsync(1);
        await Until.True(() => nodes[1].Stopped.IsCompleted, "member 1 stops");

        Assert.Contains("has led as the only voter", (await nodes[1].Stopped)!.Message, StringComparison.Ordinal);
        await nodes[2].ReadBarrierAsync(Token);
        Assert.Equal(RaftKvError.WrongDirectory, (await Assert.ThrowsAsync<RaftKvException>(() => nodes.StartAsync(1))).Error);
    }

    [Fact]
    public async Task Without_proof_the_start_with_a_damaged_log_is_still_refused()
    {
        await using TestCluster cluster = new(2) { StopTimeout = TimeSpan.FromSeconds(1) };
        await cluster.StartAllAsync();
        await Task.WhenAll(cluster.Nodes.Select(Until.Bootstrapped));
        await cluster.StopAsync(1);
        DamageLastState(Path.Combine(cluster.DirectoryOf(1), "wal"));

        for (int attempt = 0; attempt < 2; attempt++)
        {
            RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartAsync(1));
            Assert.Contains("The log is damaged", refusal.Message, StringComparison.Ordinal);
        }
    }

    // A wait for the learner would take longer than the test's limit.
    [Fact]
    public async Task A_sole_voter_does_not_wait_for_a_learner_that_refuses_connections()
    {
        await using TestCluster cluster = new(1) { TickInterval = TimeSpan.FromSeconds(10), RequestTimeout = Until.WaitLimit * 10 };
        await cluster.StartAsync(1);
        await Until.Bootstrapped(cluster[1]);
        await cluster[1].Members.ChangeAsync(MembershipChange.AddLearner(new NodeId(2), cluster.AddressOf(2)), Token);
        await cluster.StopAsync(1);

        await cluster.StartAsync(1);

        await Until.True(() => cluster[1].Status.Raft.Role == Role.Leader, "member 1 leads");
        Assert.NotEqual(0, cluster[1].Status.Raft.Configuration.Identity);
    }

    private static void DamageLastState(string folder)
    {
        string path = Directory.GetFiles(folder, "*.wal").Order(StringComparer.Ordinal).First();
        using IStorageDirectory log = OsDirectory.Open(folder);
        long offset = WalInspector.Records(log, Path.GetFileName(path)).Last(static record => record.Type == "State").Offset;
        using FileStream file = File.OpenWrite(path);
        file.Position = offset + RecordHeaderBytes;
        file.WriteByte(0xFF);
    }
}
