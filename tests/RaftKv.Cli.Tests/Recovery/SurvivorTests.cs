using System.Diagnostics;
using System.IO.Compression;
using System.Net;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>What an operator does with the last copy of a cluster's data.</summary>
public sealed class SurvivorTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Fact]
    public async Task The_tool_keeps_the_data_of_a_custom_state_machine()
    {
        Dictionary<NodeId, EndPoint> members = Enumerable.Range(1, 3)
            .ToDictionary(static id => new NodeId(id), static EndPoint (_) => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()));
        Task<RaftNode> StartAsync(NodeId id, string cluster, Counter counter) => RaftNode.StartAsync(new RaftNodeOptions
        {
            DataDirectory = Named($"{id}"), ClusterId = cluster, NodeId = id, Members = members, Listen = (IPEndPoint)members[id],
            RequestTimeout = Until.WaitLimit,
        }, counter);
        RaftNode[] nodes = await Task.WhenAll(members.Keys.Select(id => StartAsync(id, "old", new Counter())));
        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => nodes[0].ProposeAsync(BitConverter.GetBytes(1L)).AsTask()));
        await Task.WhenAll(nodes.Select(static node => node.DisposeAsync().AsTask()));

        await Tool.SucceedAsync("force-new-cluster", $"--data-dir={Named("1")}", "--cluster-id=new", "--yes");

        Counter survivor = new();
        await using RaftNode forced = await StartAsync(new NodeId(1), "new", survivor);
        await forced.ReadBarrierAsync();
        Assert.Equal(100, survivor.Total);
        Assert.False(File.Exists(Named("1/store/store.db")));
    }

    [Long]
    [Theory]
    [InlineData(DirectoryKind.KilledStore)]
    [InlineData(DirectoryKind.RestoredStore)]
    [InlineData(DirectoryKind.LogElsewhere)]
    [InlineData(DirectoryKind.CheckpointedCounter)]
    [InlineData(DirectoryKind.CounterWithEmptyStore)]
    [InlineData(DirectoryKind.Groups)]
    public async Task The_tool_recognizes_each_state_machine_and_raises_the_revision_of_stores(DirectoryKind kind)
    {
        using StoppedMember member = await StoppedMember.CreateAsync(kind);

        // The first call releases a store's log, so the second has no commands to recognize it by.
        await Tool.SucceedAsync("force-new-cluster", $"--data-dir={member.Data}", "--cluster-id=first", "--yes");
        await Tool.SucceedAsync(RecoveryCommand.ForceArguments(member));

        await Tool.SucceedAsync("check", $"--data-dir={member.Data}");
        Assert.Equal(Outcome.AllData, (await RecoveryCommand.StartRaisedAsync(member)).Data);
    }

    [Fact, Long, Slow]
    public async Task A_survivor_that_has_replaced_its_lost_identity_serves_after_it_is_forced()
    {
        using StoppedMember member = await StoppedMember.CreateAsync(DirectoryKind.Survivor);
        File.Delete(Path.Combine(member.Data, "member", "raftkv", "identity"));
        Assert.Equal(Outcome.WaitsForPeers, (await member.StartAsync()).Data);

        await Tool.SucceedAsync(RecoveryCommand.ForceArguments(member));

        Assert.Equal(Outcome.AllData, (await RecoveryCommand.StartRaisedAsync(member)).Data);
    }

    [Fact]
    public async Task A_store_whose_log_cannot_be_applied_stays_in_its_old_cluster()
    {
        using StoppedMember member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        string file = Path.Combine(member.Data, "store", "store.db");
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(member.StoreOptions()))
            await store.PutAsync("marked key", "0");
        byte[] checkpoint = await File.ReadAllBytesAsync(file);
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(member.StoreOptions()))
            await store.PutAsync("marked key", "00");
        byte[] damaged = [.. checkpoint];
        while (damaged.AsSpan().IndexOf("marked key"u8) is >= 0 and var offset)
            damaged[offset] ^= 1;
        await File.WriteAllBytesAsync(file, damaged);

        Outcome refusal = await RecoveryCommand.RunToolAsync(RecoveryCommand.ForceArguments(member));

        await File.WriteAllBytesAsync(file, checkpoint);
        Assert.Equal(Outcome.AllData, (await member.StartAsync("old")).Data);
        Assert.Contains("raftkv salvage", refusal.Text, StringComparison.Ordinal);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_server_that_was_refused_a_new_cluster_resumes_in_the_old_one(bool usesFlag)
    {
        using StoppedMember member = await StoppedMember.CreateAsync(DirectoryKind.Survivor);
        string log = Path.Combine(member.Data, "member", "raftkv", "wal");
        Directory.Move(log, member.Log);
        Directory.CreateDirectory(log);

        Outcome refusal = usesFlag
            ? await member.StartServerAsync([.. member.ServerFlags, "--force-new-cluster"])
            : await RecoveryCommand.RunToolAsync(RecoveryCommand.ForceArguments(member));

        Assert.True(refusal.IsRefusal);
        Directory.Delete(log);
        Directory.Move(member.Log, log);
        Assert.Equal(Outcome.WaitsForPeers, (await member.StartAsync()).Data);
    }

    [Fact, Long]
    public async Task A_server_drops_the_new_cluster_that_release_59cea8cd_recorded_before_it_refused()
    {
        const int firstPort = 12791;
        using IDisposable ports = await FixedPorts.ReserveAsync(firstPort);
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "refused-force.zip"), _folder.Path);
        (Seat a, Seat b) = (new Seat(_folder.Path, "a"), new Seat(_folder.Path, "b"));

        await using ServerRun refused = ServerRun.Here([.. a.Places, $"--listen-peer-urls=http://127.0.0.1:{firstPort}"]);
        await using ServerRun other = ServerRun.Here([.. b.Places, $"--listen-peer-urls=http://127.0.0.1:{firstPort + 1}"]);

        await refused.ServesAsync();
        Assert.Equal(3, (await a.SucceedAsync("cluster/member/list"))["members"]!.AsArray().Count);
        Assert.Equal("1", (string?)(await a.SucceedAsync("kv/range", $$"""{"key":"{{Seat.Base64("kept")}}"}"""))["count"]);
        Assert.Contains("resumes in its old cluster", refused.Log, StringComparison.Ordinal);
    }

    [Theory, External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restored_server_stops_for_its_old_cluster_and_serves_once_that_is_gone(bool lacksMarker)
    {
        Seat[] seats = [new(_folder.Path, "a"), new(_folder.Path, "b"), new(_folder.Path, "c")];
        await using ServerRun second = ServerRun.Here(seats[1].Flags(seats)), third = ServerRun.Here(seats[2].Flags(seats));
        await using (ServerRun first = await ServerRun.Here(seats[0].Flags(seats)).ServesAsync())
        {
            await Task.WhenAll(second.ServesAsync(), third.ServesAsync());
            await seats[0].PutAsync("kept");
            await Tool.SucceedAsync("snapshot", "save", Named("snapshot"), $"--endpoints={seats[0].ClientUrl}");
        }
        Directory.Delete(seats[0].DataDirectory, recursive: true);
        await Tool.SucceedAsync(
            "snapshot", "restore", Named("snapshot"), $"--data-dir={seats[0].DataDirectory}", $"--initial-cluster={Seat.Cluster(seats[0])}");

        List<string> logs = [];
        for (int start = 0; start < 2; start++)
        {
            // A process of its own listens for the whole time.
            await using ServerRun claimed = ServerRun.Apart([.. ServerRun.Own, .. seats[0].Flags()], _folder.Path);
            Assert.Equal(1, await claimed.Ended.WaitAsync(Until.WaitLimit, TimeProvider.System));
            logs.Add(claimed.Log);
        }
        await Task.WhenAll(second.DisposeAsync().AsTask(), third.DisposeAsync().AsTask());
        // Release 59cea8cd recorded a restore only in the store and its log, as the setting Restore does. The operator must then decide.
        if (lacksMarker)
        {
            File.Delete(Path.Combine(seats[0].DataDirectory, "member", "raftkv", "restored"));
            await using (ServerRun refused = ServerRun.Here(seats[0].Flags()))
                Assert.Equal(1, await refused.Ended.WaitAsync(Until.WaitLimit, TimeProvider.System));
            await Tool.SucceedAsync("force-new-cluster", $"--data-dir={seats[0].DataDirectory}", "--yes");
        }

        await using ServerRun restored = await ServerRun.Here(seats[0].Flags()).ServesAsync();
        Assert.Equal("1", (string?)(await seats[0].SucceedAsync("kv/range", $$"""{"key":"{{Seat.Base64("kept")}}"}"""))["count"]);
        Assert.All(logs, static log => Assert.Contains("Stop the members of the old cluster", log, StringComparison.Ordinal));
    }

    [Theory, External, Slow]
    [InlineData("")]
    [InlineData("member")]
    public async Task A_directory_that_the_user_may_not_read_is_named_with_the_remedy(string part)
    {
        string[] user = Environment.IsPrivilegedProcess ? [Programs.Require("setpriv"), "--bounding-set=-all", "--inh-caps=-all"] : ["env"];
        Programs.Require("chmod");
        using StoppedMember member = await StoppedMember.CreateAsync(DirectoryKind.Etcd);
        string data = $"--data-dir={member.Data}";
        await Programs.RunAsync("chmod", "", "0", Path.Combine(member.Data, part));
        List<(int ExitCode, string Output)> results = [];
        foreach (string[] command in (string[][])[["serve", .. member.ServerFlags], ["discard-etcd", data], ["check", data], ["check-etcd", data]])
            results.Add(await Programs.RunAsync(new ProcessStartInfo(user[0]), [.. user[1..], .. ServerRun.Own[..^1], .. command]));
        await Programs.RunAsync("chmod", "", "700", Path.Combine(member.Data, part));

        Assert.All(results, result => Assert.True(
            result.ExitCode == 1 && result.Output.Contains(member.Data, StringComparison.Ordinal)
                && result.Output.Contains("chown", StringComparison.Ordinal), result.Output));
        Assert.Equal(Outcome.AllData, (await member.StartAsync()).Data);
    }

    public void Dispose() => _folder.Dispose();

    private string Named(string name) => Path.Combine(_folder.Path, name);
}
