using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Advice and forecasts whose truth depends on the other members.</summary>
[Long]
public sealed class ClusterAdviceTests : IAsyncDisposable
{
    private const string Secret = "c1b7e0d95f3a48268d4e7a90b6c35f12";

    private readonly TemporaryFolder _folder = new();
    private readonly Dictionary<int, KeyValueStore> _stores = [];
    private readonly Dictionary<int, IPEndPoint> _addresses =
        Enumerable.Range(1, 3).ToDictionary(static id => id, static _ => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()));

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_that_has_restored_by_its_setting_keeps_refusing_until_the_operator_chooses(bool keepsBackup)
    {
        using StoppedMember source = await StoppedMember.CreateAsync(DirectoryKind.Empty);
        RestoreOptions restore = new() { Folder = source.Input("backups") };
        await GrowAsync(3, restore);
        await _stores[2].PutAsync("after the backup", "");
        await StopAsync(1, 2, 3);
        Directory.Delete(DirectoryOf(1), recursive: true);
        KeyValueStore first = await StartAsync(1, restore: restore);
        await StartAsync(2, joins: true);
        await StartAsync(3, joins: true);
        await Until.True(() => first.Status.Fault is not null, "member 1 stops");
        string error = first.Status.Fault!.Message;
        await StopAsync(1, 2, 3);

        Assert.Equal(error, (await Assert.ThrowsAsync<RaftKvException>(() => StartAsync(1, restore: restore))).Message);

        Assert.Matches("To rejoin.*have a quorum. That loses.*force-new-cluster. That loses", error);
        if (keepsBackup)
        {
            await ForceAsync();
            first = await StartAsync(1, "new");
        }
        else
        {
            Directory.Move(DirectoryOf(1), DirectoryOf(9));
            await StartAsync(2, joins: true);
            await StartAsync(3, joins: true);
            // The members of this test project do not listen before they bootstrap. GrownClusterTests rejoins with the old settings.
            first = await StartAsync(1, joins: true);
        }
        await Until.True(() => first.Status.IsReady, "member 1 is ready");
        Assert.Equal(keepsBackup ? 2 : 3, (await first.RangeAsync(KeyRange.All)).Items.Count);
    }

    [Fact]
    public async Task Two_voters_whose_states_differ_continue_from_the_correct_one()
    {
        await GrowAsync(2);
        await _stores[2].PutAsync("key", "correct");
        // A leader that stayed could remember a comparison on which both agreed. Member 2 would repeat it, and then rebuild its state.
        await StopAsync(1, 2);
        using (IStorageDirectory folder = OsDirectory.Open(Path.Combine(DirectoryOf(2), "store")))
        using (MvccStore store = MvccStore.Open(folder, new MvccOptions()))
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                batch.Put("key"u8, "wrong"u8);
                batch.Commit(store.Applied);
            }
            store.Checkpoint();
        }
        await StartAsync(1);
        await (await StartAsync(2, joins: true)).DeleteAsync("absent");
        await Until.True(() => _stores.Values.All(static store => store.Alarms.Current.Count > 0), "the alarm is raised");
        await File.WriteAllTextAsync(Path.Combine(_folder.Path, "secret"), Secret);
        string[] connection = [$"--peers={_addresses[1]}", $"--secret-file={Path.Combine(_folder.Path, "secret")}"];

        Assert.Contains("force-new-cluster", (await Tool.RunAsync(["doctor", .. connection])).Output, StringComparison.Ordinal);

        await StopAsync(1, 2);
        await ForceAsync();
        Directory.Move(DirectoryOf(2), DirectoryOf(9));
        await GrowAsync(2, cluster: "new");
        await Until.True(() => _stores.Values.All(static store => store.Alarms.Current.Count == 0), "the alarm clears");
        await _stores[2].PutAsync("later", "");
        Assert.Equal("correct", (await _stores[2].GetAsync("key"))!.ValueText);
    }

    [Fact]
    public async Task Check_forecasts_the_refusal_of_a_member_that_has_lost_its_state_beside_a_witness()
    {
        KeyValueStore first = await StartAsync(1);
        await first.PutAsync("key", "");
        await first.EraseAsync(Until.WaitLimit);
        KeyValueStore witness = await StartAsync(2, joins: true);
        await first.Members.ChangeAsync(MembershipChange.AddWitness(new NodeId(2), _addresses[2]));
        await Until.True(() => witness.Members.List().Count == 2, "the witness has joined");
        await StopAsync(1, 2);
        File.Delete(Path.Combine(DirectoryOf(1), "store", "store.db"));

        string output = (await Tool.RunAsync("check", $"--data-dir={DirectoryOf(1)}")).Output;

        Assert.Contains("start: refuse (lost state)\n", output, StringComparison.Ordinal);
        await Assert.ThrowsAsync<RaftKvException>(() => StartAsync(1));
        await Tool.SucceedAsync("check", $"--data-dir={DirectoryOf(2)}");
    }

    [Fact]
    public async Task Check_forecasts_the_refusal_of_member_one_with_Peers_that_has_lost_its_log()
    {
        await (await StartAsync(1)).PutAsync("key", "");
        await StopAsync(1);
        Directory.Delete(Path.Combine(DirectoryOf(1), "wal"), recursive: true);

        string output = (await Tool.RunAsync("check", $"--data-dir={DirectoryOf(1)}")).Output;

        Assert.Contains("always with Peers, refuse (lost log)", output, StringComparison.Ordinal);
        Outcome start = await StoppedMember.StartStoreAsync(
            new() { DataDirectory = DirectoryOf(1), Listen = _addresses[1], Peers = string.Join(',', _addresses.Values) });
        Assert.Contains("holds no log segments", start.Text, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. _stores.Keys]);
        _folder.Dispose();
    }

    private async Task GrowAsync(int voters, RestoreOptions? restore = null, string cluster = "raftkv")
    {
        KeyValueStore first = await StartAsync(1, cluster, restore: restore);
        for (int id = 2; id <= voters; id++)
        {
            await StartAsync(id, cluster, joins: true);
            await first.Members.AddAsync(new NodeId(id), _addresses[id]);
            await Until.True(
                () => _stores.Values.All(store => store.Status.IsReady && store.Members.List().Count(static m => m.Kind == MemberKind.Voter) == id),
                $"member {id} votes");
        }
    }

    private async Task<KeyValueStore> StartAsync(int id, string cluster = "raftkv", bool joins = false, RestoreOptions? restore = null) =>
        _stores[id] = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = DirectoryOf(id), ClusterId = cluster, NodeId = new NodeId(id), Listen = _addresses[id], JoinsExisting = joins,
            Members = joins ? [] : new Dictionary<NodeId, EndPoint> { [new NodeId(id)] = _addresses[id] }, Restore = restore, SharedSecret = Secret,
            LogSegmentBytes = 64 * 1024, RequestTimeout = Until.WaitLimit, StopTimeout = TimeSpan.FromSeconds(1),
            AttestationInterval = TimeSpan.FromMilliseconds(200),
        });

    private Task StopAsync(params int[] ids) =>
        Task.WhenAll(ids.Select(id => _stores.Remove(id, out KeyValueStore? store) ? store.DisposeAsync().AsTask() : Task.CompletedTask));

    private Task<string> ForceAsync() => Tool.SucceedAsync("force-new-cluster", $"--data-dir={DirectoryOf(1)}", "--cluster-id=new", "--yes");

    private string DirectoryOf(int id) => Path.Combine(_folder.Path, $"{id}");
}
