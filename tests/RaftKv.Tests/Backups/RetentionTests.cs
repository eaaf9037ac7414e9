using RaftKv.Backups;

namespace RaftKv.Tests.Backups;

/// <summary>The order of backups and what is kept depend neither on the wall clock nor on unplanned full backups.</summary>
public sealed class RetentionTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(60 * 24, Traits = ["Category", "Long"])]
    public async Task A_clock_that_was_ahead_for_one_save_changes_neither_order_nor_retention(int hours)
    {
        await using Site site = new();
        WallClock clock = new();
        KeyValueStore store = await OpenAsync(site, site.Backup, clock);
        await SaveAsync(store);
        clock.Error = TimeSpan.FromHours(hours);
        await SaveAsync(store);
        clock.Error = TimeSpan.Zero;
        for (int step = 0; step < 5; step++)
            await SaveAsync(store);

        Assert.Equal(8, RestorePoint.Find(site.Newest with { Time = clock.GetUtcNow() }).Revision);
        Assert.Single(site.Files("*.full"));
        Assert.Equal(2, RestorePoint.Find(site.Newest with { Revision = 2 }).Revision);
    }

    [Fact]
    public async Task A_restore_by_time_is_rejected_if_a_slow_clock_would_select_a_later_state()
    {
        await using Site site = new();
        WallClock clock = new();
        KeyValueStore store = await OpenAsync(site, site.Backup, clock);
        await SaveAsync(store);
        DateTimeOffset time = clock.GetUtcNow();
        clock.Error = TimeSpan.FromHours(-2);
        await SaveAsync(store);

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest with { Time = time }));

        Assert.Contains("clock", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(3, RestorePoint.Find(site.Newest).Revision);
        Assert.Equal(await Site.ContentAsync(store, 2), await Site.ContentAsync(await site.RestoreAsync(site.Newest with { Revision = 2 })));
    }

    [Long]
    [Fact]
    public async Task Manual_compactions_do_not_shorten_the_restore_window()
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        await using (KeyValueStore first = await site.OpenAsync(site.Backup, directory: directory))
            await SaveAsync(first);
        for (int round = 0; round < 4; round++)
        {
            await using (KeyValueStore unsaved = await site.OpenAsync(null, directory: directory))
            {
                await Site.PutAsync(unsaved, "other");
                await unsaved.CompactAsync((await unsaved.DeleteAsync("other")).Revision);
            }
            await using KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
            await Site.SavedAsync(store);
            await Site.SavedAsync(store);
        }

        Assert.Equal(2, RestorePoint.Find(site.Newest with { Revision = 2 }).Revision);
    }

    [Theory]
    [InlineData("1 0 0 2 0 3", "1 0 0")]
    [InlineData("1 2 2 0 3", "1")]
    [InlineData("1 2 3 4 0", "1")]
    [InlineData("0 3 0 0 0", "")]
    public void Two_scheduled_generations_are_kept_with_all_later_files(string generations, string deleted)
    {
        IEnumerable<BackupFileName> outdated = Outdated(generations.Split(' ').Select(long.Parse), recordedGeneration: 3);

        Assert.Equal(deleted, string.Join(' ', outdated.Where(file => file.IsFullBackup).Reverse().Select(full => full.FullBackupGeneration)));
    }

    [Fact]
    public void Beyond_the_limit_the_oldest_unplanned_backups_are_deleted_with_their_changes()
    {
        IEnumerable<BackupFileName> outdated = Outdated(
            [1, .. Enumerable.Repeat(0L, BackupRetentionPolicy.UnscheduledFullBackupsMax + 2)], recordedGeneration: 1);

        Assert.Equal([2, 2, 3, 3], outdated.Select(file => file.Revision).Order());
    }

    [Long]
    [Fact]
    public async Task Failing_backups_become_overdue_even_if_the_last_one_was_saved_with_the_clock_ahead()
    {
        await using Site site = new();
        WallClock clock = new() { Error = TimeSpan.FromDays(60) };
        MemoryTarget target = new();
        BackupOptions backup = site.Backup with { Folder = null, Target = target, Timeout = TimeSpan.FromSeconds(1) };
        KeyValueStore store = await OpenAsync(site, backup, clock);
        await SaveAsync(store);
        target.BeforeWrite = static _ => throw new IOException("No space left on device");
        await Site.PutAsync(store, "key");
        await Until.True(() => store.BackupStatus!.Failure is not null, "saving fails");

        clock.Error = TimeSpan.Zero;

        await Until.True(() => store.BackupStatus!.IsOverdue, "the backups are overdue");
    }

    // Each full backup follows a gap.
    private static IEnumerable<BackupFileName> Outdated(IEnumerable<long> generations, long recordedGeneration)
    {
        BackupFileName[] fulls =
            [.. generations.Select(
                (generation, at) => new BackupFileName(1, default, 0, at + 1, BackupFileName.CreateFullBackupId(generation, at << 2), 0))];
        BackupHistory history = new(1, fulls.Concat(fulls.Select(full => full with { FromRevision = full.Revision })));
        return BackupRetentionPolicy.FindOutdatedFiles(
            history, new BackupState { LastFullBackup = fulls[^1], FullBackupGeneration = recordedGeneration }, keepCount: 2);
    }

    private static Task<KeyValueStore> OpenAsync(Site site, BackupOptions backup, WallClock clock) => site.OpenAsync(new KeyValueStoreOptions
    {
        DataDirectory = site.NewDirectory(), Backup = backup, TimeProvider = clock, RequestTimeout = OneMember.RequestTime,
    });

    private static async Task SaveAsync(KeyValueStore store)
    {
        long revision = await Site.PutAsync(store, "key");
        await Until.True(() => store.BackupStatus!.Revision == revision, "the write is saved");
    }
}
