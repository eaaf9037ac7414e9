using System.Net;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Members without data whose backup target has some. Source: docs/operating/backups.md, "A new cluster needs an empty target".</summary>
public sealed class LostDirectoryTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(3);
    private readonly List<KeyValueStore> _stores = [];

    private string Backups => PathOf("backups");

    public async ValueTask DisposeAsync()
    {
        await CloseAllAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task A_single_store_that_has_lost_its_directory_is_refused_until_it_is_restored()
    {
        await SaveAsync(await OpenAsync(Single("old")));
        await CloseAllAsync();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(Single("new")));

        Assert.Matches("holds backups.*Backup:Folder.*Restore:Folder", refusal.Message);
        Assert.False(Directory.Exists(PathOf("new")));
        KeyValueStore restored = await OpenAsync(Single("new", new RestoreOptions { Folder = Backups }));
        Assert.Equal("hello", (await restored.GetAsync("greeting"))?.ValueText);
    }

    [Fact]
    public async Task A_target_that_cannot_be_read_refuses_a_new_store_but_not_an_existing_one()
    {
        await SaveAsync(await OpenAsync(Single("old")));
        await CloseAllAsync();
        Directory.Delete(Backups, recursive: true);
        await File.WriteAllTextAsync(Backups, "");

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(Single("new")));

        Assert.Contains("cannot be read", refusal.Message, StringComparison.Ordinal);
        Assert.NotNull(await (await OpenAsync(Single("old"))).GetAsync("greeting"));
    }

    [Long]
    [Fact]
    public async Task A_single_server_that_has_lost_its_directory_is_refused_at_every_start()
    {
        await SaveAsync(await OpenAsync(Single("old")));
        await CloseAllAsync();
        KeyValueStoreOptions listening = new() { DataDirectory = PathOf("new"), Listen = _addresses[0], Backup = new() { Folder = Backups } };

        await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(listening));
        await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(listening));
    }

    [Long, Slow]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replicas_that_have_all_lost_their_directories_wait_until_the_target_is_empty(bool usesPeers)
    {
        await SaveAsync(await OpenAsync(Single("old")));
        await CloseAllAsync();

        KeyValueStore[] stores = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => OpenAsync(Replica(index, usesPeers, Backups))));

        await Until.True(
            () => stores.All(static store => store.Leader is not null
                || store.Status.NotReadyReason?.Contains("holds backups", StringComparison.Ordinal) == true),
            "all have decided");
        Assert.All(stores, static store => Assert.Null(store.Leader));
        Directory.Move(Backups, PathOf("aside"));
        await stores[0].PutAsync("greeting", "again");
    }

    [Long, Slow]
    [Theory]
    [InlineData(false, "backups")]
    [InlineData(true, "backups")]
    [InlineData(false, "file")]
    [InlineData(true, "file")]
    public async Task A_replica_that_has_lost_its_directory_joins_whatever_its_target_holds(bool usesPeers, string target)
    {
        await File.WriteAllTextAsync(PathOf("file"), "");
        KeyValueStore[] stores = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => OpenAsync(Replica(index, usesPeers, Backups))));
        await SaveAsync(stores[0]);
        await Until.True(() => stores.All(static store => store.Status.IsReady), "all are ready");
        await stores[2].DisposeAsync();
        Directory.Delete(PathOf("2"), recursive: true);

        KeyValueStore replaced = await OpenAsync(Replica(2, usesPeers, PathOf(target)));

        Assert.Equal("hello", (await replaced.GetAsync("greeting"))?.ValueText);
    }

    [Theory]
    [InlineData("new")]
    [InlineData("new/backups")]
    [InlineData("other/../new/backups/")]
    [InlineData("link/backups", Traits = ["Category", "External"])]
    public async Task A_backup_folder_inside_the_data_directory_is_refused(string folder)
    {
        if (folder.StartsWith("link", StringComparison.Ordinal))
            Directory.CreateSymbolicLink(PathOf("link"), Directory.CreateDirectory(PathOf("new")).FullName);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(
            () => OpenAsync(new() { DataDirectory = PathOf("new"), Backup = new() { Folder = PathOf(folder) } }));

        Assert.Equal(RaftKvError.InvalidOptions, refusal.Error);
        Assert.Contains("inside the data directory", refusal.Message, StringComparison.Ordinal);
    }

    private static async Task SaveAsync(KeyValueStore store)
    {
        long revision = (await store.PutAsync("greeting", "hello")).Revision;
        await Until.True(() => store.BackupStatus!.Revision >= revision, "the write is saved");
    }

    private string PathOf(string name) => Path.Combine(_folder.Path, name);

    private KeyValueStoreOptions Single(string directory, RestoreOptions? restore = null) => new()
    {
        DataDirectory = PathOf(directory), LogSegmentBytes = 65536, RequestTimeout = Until.WaitLimit, Restore = restore,
        Backup = new() { Folder = Backups, Interval = TimeSpan.FromMilliseconds(50) },
    };

    private KeyValueStoreOptions Replica(int index, bool usesPeers, string target) => new()
    {
        DataDirectory = PathOf($"{index}"), LogSegmentBytes = 65536, RequestTimeout = Until.WaitLimit, Listen = _addresses[index],
        SharedSecret = HttpCluster.Secret, Backup = new() { Folder = target, Interval = TimeSpan.FromMilliseconds(50) },
        Peers = usesPeers ? string.Join(',', _addresses) : null, NodeId = new NodeId(usesPeers ? 1 : index + 1),
        Members = _addresses.Index().Where(_ => !usesPeers).ToDictionary(static at => new NodeId(at.Index + 1), static EndPoint (at) => at.Item),
    };

    private async Task<KeyValueStore> OpenAsync(KeyValueStoreOptions options)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(options);
        lock (_stores)
            _stores.Add(store);
        return store;
    }

    private Task CloseAllAsync() => Task.WhenAll(_stores.Select(static store => store.DisposeAsync().AsTask()));
}
