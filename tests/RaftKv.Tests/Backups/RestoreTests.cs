using RaftKv.Coordination;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Transactions;

namespace RaftKv.Tests.Backups;

/// <summary>What comes back from the backups that a store saves by itself.</summary>
public sealed class RestoreTests
{
    [Long]
    [Fact]
    public async Task Any_revision_is_restored_with_its_exact_content()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup with { FullInterval = TimeSpan.FromMilliseconds(150), Keep = 1000 });
        await Site.SavedAsync(store);
        SplittableRandom random = new(7);
        for (int step = 1; step <= 120; step++)
        {
            string key = $"k/{random.NextUInt64() % 4}/{random.NextUInt64() % 5}";
            await ((random.NextUInt64() % 8) switch
            {
                0 => store.DeleteAsync(KeyRange.Prefix(key[..4])).AsTask(),
                1 => store.TransactAsync(Transaction.Always(Operation.Put(key, $"{step}"), Operation.Put("other", $"{step}"))).AsTask(),
                2 => store.PutAsync(key, new string('x', 70_000 + step)).AsTask(),
                _ => (Task)store.PutAsync(key, $"{step}").AsTask(),
            });
            if (step % 15 == 0)
                await Site.SavedAsync(store);
        }

        for (long revision = store.Status.Revision; revision > 0; revision -= 13)
        {
            await using KeyValueStore restored = await site.RestoreAsync(site.Newest with { Revision = revision });
            Assert.Equal(await Site.ContentAsync(store, revision), await Site.ContentAsync(restored));
        }
    }

    [Fact]
    public async Task A_restore_by_time_picks_the_last_state_saved_before_that_time()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        long before = await Site.PutAsync(store, "key", "before");
        await Site.SavedAsync(store);
        DateTimeOffset time = TimeProvider.System.GetUtcNow();
        await Site.SavedAsync(store);
        long after = await Site.PutAsync(store, "key", "after");
        await Site.SavedAsync(store);

        Assert.Equal(before, RestorePoint.Find(site.Newest with { Time = time }).Revision);
        Assert.Equal(after, RestorePoint.Find(site.Newest).Revision);
        Assert.Contains($"to {after} (until", Refusal(site.Newest with { Time = time.AddDays(-1) }), StringComparison.Ordinal);
        Assert.Contains("has no revision 99.", Refusal(site.Newest with { Revision = 99 }), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task Leases_and_records_are_restored_and_restored_leases_can_be_revoked(bool isBySetting)
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await store.Records.ChangeAsync([new RecordChange { Name = "gone" }]);
        long revoked = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await Site.SavedAsync(store);
        await store.Leases.RevokeAsync(revoked);
        long kept = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync("kept", "v", new PutOptions { Lease = kept });
        await store.Records.ChangeAsync([new() { Name = "user", Value = new byte[] { 7 } }, new() { Name = "gone", IsDeletion = true }]);
        await Site.SavedAsync(store);

        KeyValueStore restored = await (isBySetting ? site.OpenAsync(null, site.Newest) : site.RestoreAsync(site.Newest));

        Assert.Equal([kept], await restored.Leases.ListAsync());
        Assert.Equal([7], (await restored.Records.GetAsync("user"))!.Value.ToArray());
        Assert.Null(await restored.Records.GetAsync("gone"));
        Assert.NotNull(await restored.GetAsync("kept"));
        await restored.Leases.RevokeAsync(kept);
        Assert.Null(await restored.GetAsync("kept"));
    }

    [Theory]
    [InlineData("file")]
    [InlineData("folder", Traits = ["Category", "Long"])]
    [InlineData("setting", Traits = ["Category", "Long"])]
    public async Task Every_restore_method_drops_the_alarms_and_member_list_of_the_old_cluster(string way)
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        await using (KeyValueStore first = await site.OpenAsync(null, directory: directory))
        {
            await first.PutAsync("key", "old");
            await first.Records.ChangeAsync([new RecordChange { Name = "etcd/members" }]);
            await first.Alarms.RaiseAsync(AlarmKind.NoSpace);
        }
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.SavedAsync(store);
        using MemoryStream file = new();
        await store.BackupAsync(file);
        Assert.Single(await store.Alarms.ListAsync());
        (file.Position, directory) = (0, site.NewDirectory());

        if (way == "file")
            StoreRecovery.Restore(new KeyValueStoreOptions { DataDirectory = directory }, file);
        else if (way == "folder")
            RestorePoint.Find(site.Newest).Restore(new KeyValueStoreOptions { DataDirectory = directory });
        KeyValueStore restored = await site.OpenAsync(null, way == "setting" ? site.Newest : null, directory);

        Assert.Empty(await restored.Alarms.ListAsync());
        Assert.Null(await restored.Records.GetAsync("etcd/members"));
        await restored.PutAsync("key", "new");
        Assert.Equal(2, (await restored.GetAsync("key"))!.Version);
    }

    [Long]
    [Fact]
    public async Task Restoring_a_revision_inside_a_file_omits_dropped_values_and_keeps_the_time_to_live_of_a_revoked_lease()
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await store.DropOldValuesAsync("cache/"u8.ToArray());
        await Site.PutAsync(store, "cache/old", "saved");
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        store = await site.OpenAsync(null, directory: directory);
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync("lock", "held", new PutOptions { Lease = lease });
        await Site.PutAsync(store, "empty", "");
        long revision = await Site.PutAsync(store, "cache/new", "first");
        await store.Leases.RevokeAsync(lease);
        foreach (string key in (string[])["cache/new", "cache/old", "empty"])
            await Site.PutAsync(store, key, "second");
        await store.DisposeAsync();
        await Site.SavedAsync(await site.OpenAsync(site.Backup, directory: directory));

        // The clock stands still, so that the short lease cannot expire before it is read.
        KeyValueStoreOptions options =
            new() { DataDirectory = site.NewDirectory(), LeaseTimeProvider = new ManualTime(), RequestTimeout = OneMember.RequestTime };
        RestorePoint.Find(site.Newest with { Revision = revision }).Restore(options);
        KeyValueStore restored = await site.OpenAsync(options);

        Assert.Equal(["cache/old=saved", "empty=", "lock=held"], (await Site.ContentAsync(restored)).Select(pair => pair.Split(' ')[0]));
        Assert.Equal(TimeSpan.FromHours(1), (await restored.Leases.GetAsync(lease))!.TimeToLive);
    }

    [Long]
    [Fact]
    public async Task Revisions_and_fencing_tokens_increase_across_repeated_restores_from_one_folder()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        long early = await Site.PutAsync(store, "key", "early");
        await Site.SavedAsync(store);
        long token = 0;
        for (int life = 0; life < 3; life++)
        {
            await using (LockHandle held = await store.Locks.AcquireAsync("lock"))
            {
                Assert.InRange(held.FencingToken, token + 1, long.MaxValue);
                token = held.FencingToken;
            }
            long last = await Site.PutAsync(store, "key", $"life {life}");
            await Site.SavedAsync(store);
            await store.DisposeAsync();
            Assert.Equal(last, RestorePoint.Find(site.Newest).Revision);

            RestoreOptions which = site.Newest with { Revision = early };
            store = await (life == 1 ? site.OpenAsync(site.Backup, which) : site.RestoreAsync(which, site.Backup));

            Assert.Equal(("early", last + StoreRecovery.RevisionBump), ((await store.GetAsync("key"))!.ValueText, store.Status.Revision));
            await Assert.ThrowsAsync<CompactedException>(async () => await store.GetAsync("key", new ReadOptions { Revision = last }));
        }
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Two_clusters_can_share_a_folder_and_a_restore_must_then_specify_the_history(bool isClone)
    {
        await using Site site = new();
        KeyValueStore first = await site.OpenAsync(site.Backup);
        await Site.PutAsync(first, "who", "nobody");
        await Site.SavedAsync(first);
        string history = RestorePoint.Find(site.Newest).History;
        string directory = site.NewDirectory();
        if (!isClone)
        {
            // A new cluster needs an empty folder, but an existing one may be given a shared one.
            await using KeyValueStore existing = await site.OpenAsync(backup: null, directory: directory);
            await Site.PutAsync(existing, "who", "nobody");
        }
        KeyValueStore second = await site.OpenAsync(site.Backup with { Keep = 1 }, isClone ? site.Newest : null, directory);
        await Site.PutAsync(second, "who", "second");
        await Site.SavedAsync(second);
        await Site.PutAsync(first, "who", "first");
        await Site.SavedAsync(first);

        Assert.Contains("several clusters", Refusal(site.Newest), StringComparison.Ordinal);
        Assert.Contains(history, Refusal(site.Newest), StringComparison.Ordinal);
        Assert.Equal("first", (await (await site.RestoreAsync(site.Newest with { History = history })).GetAsync("who"))!.ValueText);
    }

    [Theory]
    [InlineData("cut", "is cut off")]
    [InlineData("changed", "is damaged", Traits = ["Category", "Long"])]
    [InlineData("deleted", "lacks the file", Traits = ["Category", "Long"])]
    public async Task A_damaged_file_is_reported_with_the_last_restorable_revision(string harm, string output)
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        for (int step = 0; step < 3; step++)
        {
            await Site.PutAsync(store, "key", $"{step}");
            await Site.SavedAsync(store);
        }
        await store.DisposeAsync();
        string file = Assert.Single(site.Files("*-2-3-*.changes"));
        byte[] bytes = await File.ReadAllBytesAsync(file);
        bytes[^12] ^= harm == "changed" ? (byte)1 : (byte)0;
        await File.WriteAllBytesAsync(file, harm == "cut" ? bytes[..^8] : bytes);
        if (harm == "deleted")
            File.Delete(file);

        string message = (await Assert.ThrowsAsync<RaftKvException>(() => site.RestoreAsync(site.Newest))).Message;

        Assert.All([output, Path.GetFileName(file).Split('-')[4], "can be restored is revision 2 "],
            part => Assert.Contains(part, message, StringComparison.Ordinal));
        Assert.Equal("0", (await (await site.RestoreAsync(site.Newest with { Revision = 2 })).GetAsync("key"))!.ValueText);
        BackupReport report = BackupReport.Examine(site.Newest);
        Assert.Equal((2, 1), (report.Ranges[^1].LastRevision, report.Defects.Count));
    }

    [Long]
    [Fact]
    public async Task A_restore_skips_a_damaged_full_backup_and_uses_the_previous_one()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup with { FullInterval = TimeSpan.FromMilliseconds(10) });
        await Site.SavedAsync(store);
        await Until.True(async () => await Site.PutAsync(store, "key") > 0 && site.Files("*.full").Length >= 2, "there are two");
        await Site.SavedAsync(store);
        string[] content = await Site.ContentAsync(store);
        await store.DisposeAsync();
        await File.WriteAllTextAsync(site.Files("*.full")[^1], "nothing");

        Assert.Equal(content, await Site.ContentAsync(await site.RestoreAsync(site.Newest)));
    }

    [Long]
    [Fact]
    public async Task If_the_newest_change_files_are_missing_the_revision_and_history_in_the_error_can_be_restored()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.PutAsync(store, "key", "saved");
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        string[] earlierFiles = site.Files("*");
        await using (KeyValueStore successor = await site.RestoreAsync(site.Newest, site.Backup))
            await Site.SavedAsync(successor);
        foreach (string file in site.Files("*").Except(earlierFiles).Except(site.Files("*.full")))
            File.Delete(file);

        string refusal = Refusal(site.Newest);

        Assert.Contains("The last state before it is revision 2 ", refusal, StringComparison.Ordinal);
        KeyValueStore restored = await site.RestoreAsync(site.Newest with { Revision = 2, History = refusal.Split("the history ")[1][..16] });
        Assert.Equal("saved", (await restored.GetAsync("key"))!.ValueText);
    }

    private static string Refusal(RestoreOptions options) => Assert.Throws<RaftKvException>(() => RestorePoint.Find(options)).Message;
}
