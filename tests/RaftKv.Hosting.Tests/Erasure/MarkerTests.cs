using System.Collections;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Cli;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Objects;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Erasure;

/// <summary>Plants markers in every kind of data, deletes them, erases, and searches all files.</summary>
public sealed class MarkerTests : IAsyncDisposable
{
    private const string Secret = "a secret that is long enough";

    private static readonly int[] ValueSizes = [0, 300, 900, 3000, 5000, 70_000, 600_000];
    private static readonly int[] KeySizes = [0, 300, 2000];

    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(4);
    private readonly Dictionary<int, TestHost> _members = [];
    private readonly Dictionary<string, string> _markers = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private KeyValueStore Store => _members[1].Store;

    private string Backups => Path.Combine(_folder.Path, "backups");

    [Long, Slow]
    [Fact]
    public async Task An_erasure_leaves_no_deleted_data_in_any_member_a_later_backup_or_a_new_member()
    {
        await Task.WhenAll(StartAsync(1), StartAsync(2), StartAsync(3));
        await Until.True(() => Store.BackupStatus!.LastGood is not null, "the first backup is saved");
        await PlantInKeysAsync();
        await PlantInServicesAsync();
        long planted = Store.Status.Revision;
        await Until.True(() => _members[3].Store.Status.Revision >= planted, "the third member has the markers");
        await StopAsync(3);
        Assert.Equal(_markers.Keys.Order(StringComparer.Ordinal), MarkerSearch.Find(_markers, MarkerSearch.FilesIn(FolderOf(3))));
        SetFilesAside(3);
        await Until.True(() => Store.Status.Health?.Absent.Count == 1, "the third member is absent");

        JsonNode result = await EraseWithToolAsync(exitCode: 1, "--yes");

        Assert.Equal([true, true, false], result["members"]!.AsArray().Select(member => (bool)member!["done"]!));
        Assert.Contains("Member 3 is absent, and finishes when it returns.", (string)result["summary"]!, StringComparison.Ordinal);
        Assert.Empty(result["objects"]!.AsArray());
        Assert.InRange((DateTimeOffset)result["backup"]!["olderPrunedAt"]! - TimeProvider.System.GetUtcNow(), Days(2.9), Days(3));
        await StartAsync(3);
        await StartAsync(4);
        await Store.Members.AddAsync(new NodeId(4), _addresses[3], Token);
        await Until.True(async () => await Store.GetErasureStatusAsync(Token) is { IsComplete: true, Members.Count: 4 }, "all members are done");
        Assert.True((bool)(await EraseWithToolAsync(exitCode: 0, "--status"))["complete"]!);
        Assert.Equal(3, _members[3].Log.Lines.Count(line => line.Contains("had been set aside as damaged", StringComparison.Ordinal)));
        await SearchEverythingAsync((long)result["revision"]!);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_members.Keys.ToArray().Select(StopAsync));
        _folder.Dispose();
    }

    private static TimeSpan Days(double count) => TimeSpan.FromDays(count);

    // The repetitions make the log and the store compress it.
    private static string Padded(string marker, int size) => string.Concat(Enumerable.Repeat($"{marker} of a customer, ", 1 + (size / 32)));

    private async Task SearchEverythingAsync(long erasure)
    {
        string live = Mark("live");
        long revision = (await Store.PutAsync("live", Padded(live, 5000), null, Token)).Revision;
        await Until.True(() => Store.BackupStatus!.Revision >= revision, "the changes after the erasure are saved");
        foreach (TestHost member in _members.Values)
        {
            Assert.Equal(ValueSizes.Length, await member.Store.CountAsync(KeyRange.Prefix("overwritten/"), null, Token));
            Assert.Equal(1, await Bank(member).QueryAsync(static state => state.Accounts.Count, cancellationToken: Token));
        }
        string download = Path.Combine(_folder.Path, "download");
        await using (FileStream file = File.Create(download))
            await _members[2].Store.BackupAsync(file, cancellationToken: Token);
        await Task.WhenAll(_members.Keys.ToArray().Select(StopAsync));

        foreach (int member in (int[])[1, 2, 3, 4])
            Assert.Equal(["live"], MarkerSearch.Find(_markers, MarkerSearch.FilesIn(FolderOf(member))));
        Assert.Equal(["live"], MarkerSearch.Find(_markers, download));
        // The third part of a name is a full backup's revision, or the revision after which the changes begin.
        ILookup<bool, string> isLater =
            MarkerSearch.FilesIn(Backups).ToLookup(file => long.Parse(Path.GetFileName(file).Split('-')[2], null) >= erasure);
        Assert.Contains(isLater[true], file => file.EndsWith(".full", StringComparison.Ordinal));
        Assert.Equal(["live"], MarkerSearch.Find(_markers, isLater[true]));
        Assert.Contains("value of 70000", MarkerSearch.Find(_markers, isLater[false]));
        RestorePoint.Find(new RestoreOptions { Folder = Backups }, Token).Restore(new KeyValueStoreOptions { DataDirectory = FolderOf(5) });
        Assert.Equal(["live"], MarkerSearch.Find(_markers, MarkerSearch.FilesIn(FolderOf(5))));
    }

    private async Task PlantInKeysAsync()
    {
        foreach (int size in ValueSizes)
        {
            await Store.PutAsync($"deleted/{size}", Padded(Mark($"value of {size}"), size), null, Token);
            await Store.PutAsync($"overwritten/{size}", Padded(Mark($"old value of {size}"), size), null, Token);
            await Store.PutAsync($"overwritten/{size}", "new", null, Token);
        }
        foreach (int size in KeySizes)
            await Store.PutAsync($"deleted/{new string('k', size)}-{Mark($"key of {size}")}", "value", null, Token);
        // Random values fill several segments, so that the log reuses its files. The keys fill several leaves, so that branches hold the marker.
        string shared = Mark("separator");
        foreach (int[] numbers in Enumerable.Range(0, 600).Chunk(100))
        {
            Operation[] puts = [.. numbers.Select(at => Operation.Put($"deleted/{shared}/{at}", RandomNumberGenerator.GetHexString(800)))];
            await Store.TransactAsync(Transaction.Always(puts), Token);
        }
        await Store.DeleteAsync(KeyRange.Prefix("deleted/"), null, Token);

        // No later write reuses the slot of this session, which keeps the response.
        await Store.PutAsync("response", Mark("response"), null, Token);
        WriteId id = new(await Store.OpenWriteSessionAsync(Token), Slot: 0, Sequence: 1);
        await Store.WriteOnceAsync(Operation.Nested(Transaction.Always(Operation.Get("response"), Operation.Delete("response"))), id, Token);
    }

    private async Task PlantInServicesAsync()
    {
        IDistributedCache cache = _members[2].Services.GetRequiredService<IDistributedCache>();
        string key = $"session-{Mark("cache key")}";
        await cache.SetStringAsync(key, Mark("cache value"), new() { AbsoluteExpirationRelativeToNow = Days(1) }, Token);
        await cache.RemoveAsync(key, Token);

        await Store.Queues.EnqueueAsync("mail", Encoding.UTF8.GetBytes(Mark("queue item")), Token);
        await using (QueueItem item = (await Store.Queues.TakeAsync("mail", null, Token))!)
            await item.AbandonAsync(reason: Mark("queue failure"), cancellationToken: Token);
        await using (QueueItem item = (await Store.Queues.TakeAsync("mail", null, Token))!)
            await item.CompleteAsync(null, Token);

        await Store.Records.ChangeAsync([new RecordChange { Name = "user", Value = Encoding.UTF8.GetBytes(Mark("record")) }], Token);
        await Store.Records.ChangeAsync([new RecordChange { Name = "user", IsDeletion = true }], Token);

        // One marker is in a snapshot, and one only in commands.
        ReplicatedObject<Bank> bank = Bank(_members[2]);
        (string stored, string logged) = (Mark("object snapshot"), Mark("object command"));
        await bank.ExecuteAsync(new Transfer("reserve", stored, 1), Token);
        await bank.SnapshotAsync(Token);
        await bank.ExecuteAsync(new Transfer("reserve", logged, 1), Token);
        await bank.ExecuteAsync(new Close(stored), Token);
        await bank.ExecuteAsync(new Close(logged), Token);
        await Store.ReadBarrierAsync(Token);
    }

    // Leaves what a repair and an interrupted state transfer leave.
    private void SetFilesAside(int member)
    {
        string store = Path.Combine(FolderOf(member), "store", "store.db");
        string segment = Directory.GetFiles(Path.Combine(FolderOf(member), "wal"), "*.wal").Max()!;
        foreach ((string file, string suffix) in new[] { (store, ".damaged"), (store, ".restore"), (segment, ".damaged"), (segment, ".damaged+") })
            File.Copy(file, file + suffix);
    }

    // Markers are random, so that compression finds no part of one in another. A page may store a key's first letters apart from its rest.
    private string Mark(string name) => "mark" + (_markers[name] = RandomNumberGenerator.GetString("GHJKLMNPQRSTUVWXYZ", 12));

    private static ReplicatedObject<Bank> Bank(TestHost member) => member.Services.GetRequiredService<ReplicatedObject<Bank>>();

    private string FolderOf(int member) => Path.Combine(_folder.Path, $"{member}");

    private async Task<JsonNode> EraseWithToolAsync(int exitCode, string option)
    {
        Requires.Tls();
        using StringWriter output = new();
        string[] command = ["erase", option, "-o", "json", $"--peers={_addresses[0]}", $"--secret={Secret}"];
        int ended = await CommandLine.RunAsync("raftkv", command, new Surroundings(output, output, new Hashtable(), Token));
        Assert.True(ended == exitCode && output.ToString().StartsWith('{'), $"raftkv erase ended with {ended}:\n{output}");
        return JsonNode.Parse(output.ToString())!;
    }

    private async Task StartAsync(int member)
    {
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = $"{member}",
            ["RaftKv:Listen"] = $"{_addresses[member - 1]}",
            [member > 3 ? "RaftKv:JoinsExisting" : "RaftKv:Members"] = member > 3 ? "true" : $"1={_addresses[0]},2={_addresses[1]},3={_addresses[2]}",
            ["RaftKv:DataDirectory"] = FolderOf(member),
            ["RaftKv:SharedSecret"] = Secret,
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
            ["RaftKv:LogSegmentBytes"] = "131072",
            ["RaftKv:CheckpointBytes"] = "131072",
            ["RaftKv:Backup:Folder"] = Backups,
            ["RaftKv:Backup:Interval"] = "200ms",
        };
        TestHost host = _members[member] =
            TestHost.Build(_folder, settings, static builder => builder.AddRaftKv().AddDistributedCache().AddObject<Bank, BankJson>("bank"));
        await host.Host.StartAsync(Token);
    }

    private async Task StopAsync(int member)
    {
        if (_members.Remove(member, out TestHost? host))
            await host.DisposeAsync();
    }
}
