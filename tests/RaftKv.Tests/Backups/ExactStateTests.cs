using RaftKv.Objects;
using RaftKv.Records;
using RaftKv.Tests.Objects;

namespace RaftKv.Tests.Backups;

/// <summary>A restore to a revision gives the objects, users, leases and settings that the store had at that revision.</summary>
public sealed class ExactStateTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task An_object_works_after_a_restore_to_a_revision_in_the_middle_of_a_file(bool isDeletedLater)
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenSlowAsync();
        using ReplicatedObject<Bank> bank = ReplicatedObjectTests.Open(store);
        await bank.ExecuteAsync(new Note("first"));
        await bank.SnapshotAsync();
        await bank.ExecuteAsync(new Note("second"));
        long revision = store.Status.Revision;
        await bank.ExecuteAsync(new Note("too late"));
        if (isDeletedLater)
            await store.DeleteAsync(KeyRange.Prefix("raftkv/objects/"));
        await site.SaveAtNextStartAsync(store);

        using ReplicatedObject<Bank> restored = ReplicatedObjectTests.Open(await site.RestoreAsync(site.Newest with { Revision = revision }));

        await restored.ExecuteAsync(new Note("third"));
        Assert.Equal("first second third", await restored.QueryAsync(state => string.Join(' ', state.Notes)));
    }

    [Fact]
    public async Task Restoring_a_revision_includes_user_changes_made_before_the_next_revision()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        long revision = await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);
        await SetUsersAsync(store, 1);
        await Site.SavedAsync(store);
        await store.DeleteAsync("key");
        await Site.SavedAsync(store);

        Assert.Equal(1, await UsersAsync(await site.RestoreAsync(site.Newest with { Revision = revision })));
    }

    [Fact]
    public async Task A_revision_inside_a_file_has_the_users_leases_and_empty_values_of_that_revision()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenSlowAsync();
        await SetUsersAsync(store, 1);
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.DropOldValuesAsync("cache/"u8.ToArray());
        await Site.PutAsync(store, "cache/empty", "");
        long revision = await Site.PutAsync(store, "cache/lost", "dropped");
        await Site.PutAsync(store, "cache/lost", "second");
        await Site.PutAsync(store, "cache/empty", "second");
        await SetUsersAsync(store, 2);
        await store.Leases.RevokeAsync(lease);
        await store.DisposeAsync();

        KeyValueStore restored = await site.RestoreAsync(site.Newest with { Revision = revision });

        Assert.Equal(1, await UsersAsync(restored));
        Assert.Equal(TimeSpan.FromHours(1), (await restored.Leases.GetAsync(lease))!.TimeToLive);
        Assert.Equal(["cache/empty="], (await Site.ContentAsync(restored)).Select(pair => pair.Split(' ')[0]));
    }

    [Fact]
    public async Task Restoring_a_revision_whose_users_are_unknown_fails_and_leaves_no_directory()
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        store = await site.OpenAsync(null, directory: directory);
        await SetUsersAsync(store, 1);
        long revision = await Site.PutAsync(store, "key");
        await Site.PutAsync(store, "key");
        await store.DisposeAsync();
        await Site.SavedAsync(await site.OpenAsync(site.Backup, directory: directory));
        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(site.PathOf("new"), "member") };

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest with { Revision = revision }).Restore(options));

        Assert.Contains("Restore revision 1 or 3", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(site.PathOf("new")));
        Assert.Empty(await Site.ContentAsync(await site.RestoreAsync(site.Newest with { Revision = 1 })));
        RestorePoint.Find(site.Newest with { Revision = 3 }).Restore(options);
        Assert.Equal(2, (await (await site.OpenAsync(null, directory: options.DataDirectory)).GetAsync("key"))!.Version);
    }

    [Long]
    [Fact]
    public async Task A_value_dropped_by_a_later_rule_is_restored_as_missing_rather_than_empty()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenSlowAsync();
        long revision = await Site.PutAsync(store, "cache/entry", "first");
        await Site.PutAsync(store, "other");
        await store.DropOldValuesAsync("cache/"u8.ToArray());
        await Site.PutAsync(store, "cache/entry", "second");
        await site.SaveAtNextStartAsync(store);

        Assert.Empty(await Site.ContentAsync(await site.RestoreAsync(site.Newest with { Revision = revision })));
    }

    [Theory]
    [InlineData(false, false, 256 << 20)]
    [InlineData(true, false, 256 << 20, Traits = ["Category", "Long"])]
    [InlineData(false, true, 0)]
    public async Task A_member_that_is_restored_for_Peers_keeps_the_history_bound(bool isFromOneFile, bool wasOlderThanPeers, long bound)
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        if (wasOlderThanPeers)
            await store.Records.ChangeAsync([new RecordChange { Name = "raftkv/older-than-peers" }]);
        await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);
        using MemoryStream file = new();
        await store.BackupAsync(file);
        file.Position = 0;
        KeyValueStoreOptions options = site.Cluster(byPeers: true)(0, null, null);
        // As the command line does, which does not know that the application uses Peers.
        KeyValueStoreOptions plain = new() { DataDirectory = options.DataDirectory };

        _ = isFromOneFile ? StoreRecovery.Restore(plain, file) : RestorePoint.Find(site.Newest).Restore(plain);

        Assert.Equal(bound, (await site.OpenAsync(options)).HistoryMonitor.Policy.ReadLimitBytes());
    }

    private static async Task SetUsersAsync(KeyValueStore store, byte count) =>
        await store.Records.ChangeAsync([new RecordChange { Name = "etcd/auth", Value = new[] { count } }]);

    private static async Task<int> UsersAsync(KeyValueStore store) => (await store.Records.GetAsync("etcd/auth"))?.Value.Span[0] ?? 0;
}
