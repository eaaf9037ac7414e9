using RaftKv.Raft;
using RaftKv.Tests.Peers;

namespace RaftKv.Tests.Backups;

/// <summary>A member that can know of newer data does not serve its own. Source: docs/operating/backups.md and restoring.md.</summary>
public sealed class NewerTruthTests
{
    [Long]
    [Fact]
    public async Task A_replica_that_is_restored_beside_its_running_cluster_does_not_serve_and_can_rejoin()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        using MemoryStream backup = new();
        await replicas["a"].BackupAsync(backup);
        await replicas.PutAsync("a", "key", "newer");
        await replicas.StopAsync("c");
        await replicas.LeaderAsync();
        backup.Position = 0;
        StoreRecovery.Restore(new() { DataDirectory = replicas.DirectoryOf("restored"), ClusterId = replicas.ClusterId }, backup);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => replicas.StartAsync("restored", 3));

        Assert.Matches("has a leader.*move the directory aside and keep it.*Stop the members of the old cluster", refusal.Message);
        await replicas.StartAsync("empty", 3);
        Assert.Equal("newer", await replicas.GetAsync("empty", "key"));
        await replicas.StopAsync(replicas.Names);
        await replicas.StartAsync("restored", 3);
        Assert.Equal("value", await replicas.GetAsync("restored", "key"));
    }

    [Long, Slow]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restored_cluster_that_meets_the_old_one_later_stops_unless_it_has_grown(bool hasGrown)
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        using MemoryStream backup = new();
        await replicas["a"].BackupAsync(backup);
        await replicas.StopAsync(replicas.Names);
        backup.Position = 0;
        StoreRecovery.Restore(new() { DataDirectory = replicas.DirectoryOf("restored"), ClusterId = replicas.ClusterId }, backup);
        KeyValueStore restored = await replicas.StartAsync("restored", 4);
        await replicas.PutAsync("restored", "key", "restored");
        if (hasGrown)
        {
            await Task.WhenAll(replicas.StartAsync("d", 5), replicas.StartAsync("e", 6));
            await Until.True(() => restored.Status.NodeStatus!.Raft.Configuration is { Voters.Length: 3, IsJoint: false }, "three members vote");
        }

        await Task.WhenAll(replicas.StartAsync("a", 1), replicas.StartAsync("b", 2));

        if (hasGrown)
        {
            await Until.True(() => replicas.Names.Any(name => replicas[name].Status.Conflict is not null), "the clusters meet");
            await replicas.PutAsync("a", "key", "old");
            Assert.Equal("restored", await replicas.GetAsync("restored", "key"));
            return;
        }
        await Until.True(() => restored.Status.Fault is not null, "the restored member stops");
        Assert.Equal("value", await replicas.GetAsync("a", "key"));
    }

    [Theory]
    [InlineData("saved")]
    [InlineData("never saved")]
    [InlineData("restored since")]
    public async Task A_single_member_on_an_older_copy_is_refused_and_saves_nothing(string kind)
    {
        await using Site site = new();
        string copy = await CopyAndContinueAsync(site, kind);
        string[] files = site.Files("*");

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => site.OpenAsync(site.Backup, directory: copy));

        Assert.Matches("older copy.*Restore:Folder.*force-new-cluster.*Backup:Folder", refusal.Message);
        Assert.Equal(files, site.Files("*"));
        Assert.Equal("newer", (await (await site.RestoreAsync(site.Newest)).GetAsync("key"))!.ValueText);
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_older_copy_can_be_kept_with_an_empty_target_or_as_a_forced_cluster(bool forces)
    {
        await using Site site = new();
        string copy = await CopyAndContinueAsync(site, "saved");
        if (forces)
            StoreRecovery.ForceNewCluster(copy, "kept");

        KeyValueStore store = await site.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = copy,
            ClusterId = forces ? "kept" : "raftkv",
            Backup = forces ? site.Backup : site.Backup with { Folder = site.PathOf("empty") },
            RequestTimeout = OneMember.RequestTime,
        });

        await Site.SavedAsync(store);
        Assert.Equal("older", (await store.GetAsync("key"))!.ValueText);
    }

    [Long]
    [Fact]
    public async Task An_older_copy_starts_while_its_target_hangs_and_stops_at_the_first_listing()
    {
        await using Site site = new();
        string copy = await CopyAndContinueAsync(site, "saved");
        string[] files = site.Files("*");
        using ManualResetEventSlim isBack = new();
        UnreliableTarget target = new(new RaftKv.Backups.FolderBackupTarget(site.Folder)) { BeforeRequest = (_, _) => isBack.Wait(Until.WaitLimit) };

        KeyValueStore store = await site.OpenAsync(site.Backup with { Folder = null, Target = target }, directory: copy);
        for (int write = 0; write < 3; write++)
            await Site.PutAsync(store, "key", "meanwhile");
        isBack.Set();

        await Until.True(() => store.Status.Fault is not null, "the member stops");
        await store.DisposeAsync();
        Assert.Equal(files, site.Files("*"));
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Empty_members_do_not_bootstrap_while_one_of_them_has_backups(bool startsLate)
    {
        await using Site site = new();
        await CopyAndContinueAsync(site, "saved");
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> cluster = site.Cluster(tickMillis: 20);
        Task<KeyValueStore> OpenAsync(int index) =>
            site.OpenAsync(cluster(index, index == 2 ? site.Backup : site.Backup with { Folder = site.PathOf($"own-{index}") }, null));
        Task<KeyValueStore>? early = startsLate ? null : OpenAsync(2);
        KeyValueStore[] others = await Task.WhenAll(OpenAsync(0), OpenAsync(1));
        Task UntilOthersSayAsync(string words) => Until.True(
            () => others.All(store => store.Leader is not null || store.Status.NotReadyReason?.Contains(words, StringComparison.Ordinal) == true),
            "the others decide");
        if (startsLate)
            await UntilOthersSayAsync("member 3");

        KeyValueStore third = await (early ?? OpenAsync(2));

        await UntilOthersSayAsync("holds backups");
        await Until.True(() => third.Leader is not null || site.Log.Lines.Any(IsObjectionOfThird), "the wait has lasted for several elections");
        Assert.All([.. others, third], static store => Assert.Null(store.Leader));

        static bool IsObjectionOfThird(string line) => line.Contains("Member 3 has no data", StringComparison.Ordinal);
    }

    [Long, Slow]
    [Theory]
    [InlineData("time", false)]
    [InlineData("revision", false)]
    [InlineData("history", false)]
    [InlineData("revision", true)]
    public async Task A_restore_that_has_been_continued_is_repeated_only_on_purpose(string setting, bool savesElsewhere)
    {
        await using Site site = new();
        await CopyAndContinueAsync(site, "saved");
        RestorePoint point = RestorePoint.Find(site.Newest);
        RestoreOptions restore = setting == "time" ? site.Newest with { Time = point.Time }
            : setting == "revision" ? site.Newest with { Revision = point.Revision }
            : site.Newest with { History = point.History };
        BackupOptions backup = savesElsewhere ? site.Backup with { Folder = site.PathOf("elsewhere") } : site.Backup;
        await WriteAndStopAsync(await site.OpenAsync(backup, restore), "continued");

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => site.OpenAsync(backup, restore));

        Assert.Matches($"(?i)already been continued.*remove Restore:{setting}.*on purpose", refusal.Message);
        Assert.Equal("continued", await ReadRestoredAsync(new RestoreOptions { Folder = backup.Folder }));
        Assert.Equal("older", await ReadRestoredAsync(site.Newest with { Revision = 2 }));
        if (restore.History is null)
            Assert.Equal("newer", await ReadRestoredAsync(restore with { History = point.History }));
        string marker = Assert.Single(Directory.GetFiles(backup.Folder!, "*.restored"));
        Assert.Contains(Path.GetFileName(marker), refusal.Message, StringComparison.Ordinal);
        File.Delete(marker);
        Assert.Equal("newer", (await (await site.OpenAsync(backup, restore)).GetAsync("key"))!.ValueText);

        async Task<string> ReadRestoredAsync(RestoreOptions options) => (await (await site.OpenAsync(null, options)).GetAsync("key"))!.ValueText;
    }

    [Fact]
    public async Task A_new_cluster_beside_backups_is_first_told_that_they_may_be_another_clusters()
    {
        await using Site site = new();
        await CopyAndContinueAsync(site, "saved");

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(
            () => site.OpenAsync(new KeyValueStoreOptions { DataDirectory = site.NewDirectory(), ClusterId = "staging", Backup = site.Backup }));

        Assert.Matches("holds backups. They may be another cluster's.*Backup:Folder.*lost.*Restore:Folder", refusal.Message);
    }

    [Fact]
    public async Task A_member_does_not_create_a_backup_folder_again_after_a_restart()
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        await WriteAndStopAsync(await site.OpenAsync(site.Backup, directory: directory), "saved");
        Directory.Move(site.Folder, site.PathOf("unmounted"));

        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Until.True(() => store.BackupStatus!.Failure is not null || Directory.Exists(site.Folder), "the first backup has run");
        await store.DisposeAsync();

        Assert.False(Directory.Exists(site.Folder));
        Assert.Contains(site.Folder, store.BackupStatus!.Failure, StringComparison.Ordinal);
        Directory.CreateDirectory(site.Folder);
        await Site.SavedAsync(await site.OpenAsync(site.Backup, directory: directory));
        Assert.Equal("saved", (await (await site.RestoreAsync(site.Newest)).GetAsync("key"))!.ValueText);
    }

    [Long]
    [Fact]
    public async Task A_follower_remembers_its_backup_folder_although_it_has_never_saved_there()
    {
        await using Site site = new();
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> cluster = site.Cluster();
        KeyValueStore[] stores = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => site.OpenAsync(cluster(index, site.Backup, null))));
        await Site.SavedAsync(stores[0]);
        int leader = Array.FindIndex(stores, static store => store.Status.Role == Role.Leader);
        await Task.WhenAll(stores.Select(static store => store.DisposeAsync().AsTask()));
        Directory.Move(site.Folder, site.PathOf("unmounted"));

        stores = await Task.WhenAll(
            Enumerable.Range(0, 3).Where(index => index != leader).Select(index => site.OpenAsync(cluster(index, site.Backup, null))));

        await Until.True(() => stores[0].BackupStatus!.Failure is not null || Directory.Exists(site.Folder), "the first backup has run");
        Assert.False(Directory.Exists(site.Folder));
    }

    private static async Task WriteAndStopAsync(KeyValueStore store, string value)
    {
        await Site.PutAsync(store, "key", value);
        if (store.BackupStatus is not null)
            await Site.SavedAsync(store);
        await store.DisposeAsync();
    }

    // Returns a copy in which the key is "older", at revision 2. In the backups it is "newer".
    private static async Task<string> CopyAndContinueAsync(Site site, string kind)
    {
        (string directory, string copy) = (site.NewDirectory(), site.NewDirectory());
        KeyValueStore first = await site.OpenAsync(kind == "never saved" ? null : site.Backup, directory: directory);
        // A cluster gets its identity just after its first election. A copy from before that gets another one, so no backup is its own.
        await Until.True(() => first.Status.NodeStatus!.Raft.Configuration.Identity != 0, "the cluster has an identity");
        await WriteAndStopAsync(first, "older");
        Site.CopyDirectory(directory, copy);
        await WriteAndStopAsync(
            await (kind == "restored since" ? site.RestoreAsync(site.Newest, site.Backup) : site.OpenAsync(site.Backup, directory: directory)),
            "newer");
        return copy;
    }
}
