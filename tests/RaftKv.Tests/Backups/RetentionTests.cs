using RaftKv.Backups;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>The order of backups and what is kept depend neither on the wall clock nor on unplanned full backups.</summary>
public sealed class RetentionTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(60 * 24)]
    public async Task A_clock_that_was_ahead_for_one_save_changes_neither_order_nor_retention(int hours)
    {
        await using Site site = new();
        WallClock clock = new();
        KeyValueStore store = await site.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = site.NewDirectory(), Backup = site.Backup, TimeProvider = clock });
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
    public async Task A_time_is_refused_if_a_clock_that_was_behind_would_give_a_later_state()
    {
        await using Site site = new();
        WallClock clock = new();
        KeyValueStore store = await site.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = site.NewDirectory(), Backup = site.Backup, TimeProvider = clock });
        await SaveAsync(store);
        DateTimeOffset time = clock.GetUtcNow();
        clock.Error = TimeSpan.FromHours(-2);
        await SaveAsync(store);

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest with { Time = time }));

        Assert.Contains("clock", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(3, RestorePoint.Find(site.Newest).Revision);
    }

    [Fact]
    public async Task Compactions_by_hand_do_not_shorten_the_restore_window()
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

    private static async Task SaveAsync(KeyValueStore store)
    {
        long revision = await Site.PutAsync(store, "key");
        await Until.True(() => store.BackupStatus!.Revision == revision, "the write is saved");
    }
}
