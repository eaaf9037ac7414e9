using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Recovery;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/members.md, "Origins".</summary>
public sealed class MistakenRestoreTests
{
    private static readonly LogPosition BackupPosition = new(new Term(1), new LogIndex(30));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_member_that_was_restored_alone_is_refused_and_keeps_its_state()
    {
        await using TestCluster cluster = await StartWithThirdRestoredAsync();

        RaftKvException? refusal = cluster[3].Status.StopReason;
        Assert.Equal(RaftKvError.WrongDirectory, refusal?.Error);
        Assert.Contains($"a state restored at entry {BackupPosition}", refusal!.Message, StringComparison.Ordinal);
        Assert.Contains("an empty state", refusal.Message, StringComparison.Ordinal);
        Assert.Equal([[1], [2]], cluster.Machine(3).Commands);
        await cluster[1].ReadBarrierAsync(Token);
    }

    [Fact]
    public async Task A_directory_of_an_earlier_release_matches_any_origin()
    {
        await using TestCluster cluster = new(2) { Travels = true };
        await ExistingList.StartAsync(cluster, 1, static directory => ExistingList.Place(directory, BackupPosition));
        await cluster.StopAsync(1);
        Array.ForEach(Directory.GetFiles(cluster.DirectoryOf(1), "origin-*"), File.Delete);

        await cluster.StartAsync(1);
        await ExistingList.StartAsync(cluster, 2, static directory => ExistingList.Place(directory, BackupPosition));

        Assert.Equal([1, 2], await ExistingList.ReadThroughAsync(cluster, 1, last: 2));
        Assert.Equal([1, 2], await ExistingList.ReadThroughAsync(cluster, 2, last: 2));
    }

    [Long]
    [Fact]
    public async Task A_store_that_was_restored_alone_is_refused()
    {
        using TemporaryFolder folder = new();
        using ReservedPort first = new(), second = new(), third = new();
        ReservedPort[] ports = [first, second, third];
        KeyValueStoreOptions Options(int member) => new()
        {
            NodeId = new NodeId(member),
            DataDirectory = Path.Combine(folder.Path, $"{member}"),
            Members = ports.Index().ToDictionary(static port => new NodeId(port.Index + 1), static port => (EndPoint)port.Item.Address),
            ListenSocket = ports[member - 1].Bind(),
            RequestTimeout = Until.WaitLimit,
        };
        using MemoryStream backup = new();
        KeyValueStoreOptions sourceOptions = new() { DataDirectory = Path.Combine(folder.Path, "source") };
        await using (KeyValueStore source = await KeyValueStore.OpenAsync(sourceOptions, Token))
        {
            await source.PutAsync("key", "restored", cancellationToken: Token);
            await source.BackupAsync(backup, cancellationToken: Token);
        }
        await using KeyValueStore one = await KeyValueStore.OpenAsync(Options(1), Token);
        await using KeyValueStore two = await KeyValueStore.OpenAsync(Options(2), Token);
        for (int write = 0; write < 10; write++)
            await one.PutAsync("other", "new", cancellationToken: Token);
        KeyValueStoreOptions restoredOptions = Options(3);
        backup.Position = 0;
        long revision = StoreRecovery.Restore(restoredOptions, backup);

        RaftKvException refusal = await Assert.ThrowsAnyAsync<RaftKvException>(async () =>
        {
            await using KeyValueStore restored = await KeyValueStore.OpenAsync(restoredOptions, Token);
            await restored.GetAsync("key", cancellationToken: Token);
        });

        Assert.Contains($"revision {revision}", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_converge_only_if_all_or_none_follow_a_former_log(bool doAllFollow)
    {
        await using HostCluster cluster = new(2);
        FoundedGroup plain = new(new GroupId(1), [], static directory => ExistingList.Place(directory, BackupPosition));
        Command tail = new(BackupPosition with { Index = BackupPosition.Index.Next }, new byte[] { 3 });
        cluster.Found(1, plain with { Follows = () => new FormerLog(BackupPosition.Term, [tail]) });
        cluster.Found(2, doAllFollow ? plain with { Follows = () => new FormerLog(BackupPosition.Term, []) } : plain);
        await cluster.StartHostsAsync();

        RaftNode withoutTail = await cluster.StartMemberAsync(host: 2, group: 1);
        await cluster.StartMemberAsync(host: 1, group: 1);

        if (doAllFollow)
        {
            await withoutTail.ReadBarrierAsync(Token);
            Assert.Equal([[1], [2], [3]], cluster.Machine(2, 1).Commands);
            return;
        }
        await Until.True(() => withoutTail.Stopped.IsCompleted, "the member without Follows stops");
        Assert.Contains("Set Follows on all members or on none", (await withoutTail.Stopped)!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_group_that_differs_is_refused()
    {
        await using HostCluster cluster = new(2);
        static FoundedGroup Restored(long group, long index) =>
            new(new GroupId(group), [], directory => ExistingList.Place(directory, BackupPosition with { Index = new LogIndex(index) }));
        // Host 1 has the later term in group 2, and so leads it. Its log begins too early for a snapshot to be of use to host 2.
        cluster.Found(1, Restored(1, 30), new(new GroupId(2), [], directory => ExistingList.Place(directory, new(new Term(5), new LogIndex(9)))));
        cluster.Found(2, Restored(1, 30), Restored(2, 30));
        await cluster.StartHostsAsync();

        await cluster.StartMemberAsync(host: 2, group: 2);
        RaftNode different = cluster.Node(host: 2, group: 2);
        await cluster.StartMemberAsync(host: 1, group: 2);
        await cluster.StartGroupAsync(1);
        await cluster.StartGroupAsync(3);

        await Until.True(() => different.Stopped.IsCompleted, "the member that differs stops");
        Assert.Contains("restored at entry 5/9", (await different.Stopped)!.Message, StringComparison.Ordinal);
        await cluster.Node(host: 2, group: 1).ReadBarrierAsync(Token);
        await cluster.Node(host: 2, group: 3).ReadBarrierAsync(Token);
    }

    [Fact]
    public void A_member_that_installs_a_snapshot_takes_its_origin()
    {
        GrowingCluster world = new(new SplittableRandom(1), ClusterBeginning.Restored, peers: null);

        world.Grow();

        string record = Assert.Single(world.First.Disk.Files(), static path => path.StartsWith("origin-0-state", StringComparison.Ordinal));
        Assert.All(world.Cluster.Nodes, node => Assert.Contains(record, node.Disk.Files()));
    }

    [Fact]
    public void A_late_member_of_any_origin_converges_or_keeps_its_state()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(40); seed++)
            Assert.Null(MistakenRestoreStory.Run(seed));
    }

    // The others write more than the backup has, so that the restored member cannot win an election.
    private static async Task<TestCluster> StartWithThirdRestoredAsync()
    {
        TestCluster cluster = new(3) { Travels = true, TickInterval = TimeSpan.FromMilliseconds(100), StopTimeout = TimeSpan.FromSeconds(1) };
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => cluster[1].ProposeAsync(new byte[] { 9 }, Token).AsTask()));
        await ExistingList.StartAsync(cluster, 3, static directory => ExistingList.Place(directory, BackupPosition));
        await Until.True(() => cluster[3].Status is { IsReady: true } or { StopReason: not null }, "member 3 serves or stops");
        return cluster;
    }
}
