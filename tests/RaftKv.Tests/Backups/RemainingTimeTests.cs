namespace RaftKv.Tests.Backups;

/// <summary>Every kind of restore gives keys and leases the time that they had left.</summary>
public sealed class RemainingTimeTests
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    // A key is late by 1% of its 30 days at most.
    private static readonly TimeSpan Late = 0.3 * Day;

    private readonly ManualTime _time = new() { Epoch = new DateTimeOffset(2031, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    [Theory]
    [InlineData("file")]
    [InlineData("folder")]
    [InlineData("setting", Traits = ["Category", "Long"])]
    public async Task Keys_and_leases_keep_their_remaining_TTL_across_a_backup_and_a_later_restore(string source)
    {
        await using Site site = new();
        KeyValueStore store = await OpenAsync(site, "old", site.Backup);
        await PutBothAsync(store);
        await Site.SavedAsync(store);
        await AdvanceAsync(store, 29 * Day);
        await Site.SavedAsync(store);
        using MemoryStream file = new();
        await store.BackupAsync(file);
        await store.DisposeAsync();
        _time.Advance(10 * Day);

        file.Position = 0;
        if (source == "file")
            StoreRecovery.Restore(Options(site, "new"), file);
        else if (source == "folder")
            RestorePoint.Find(site.Newest).Restore(Options(site, "new"));
        KeyValueStore restored = await OpenAsync(site, "new", restore: source == "setting" ? site.Newest : null);

        Assert.InRange(await RemainingAsync(restored, "expiring"), Day, Day + Late);
        Assert.InRange(await RemainingAsync(restored, "leased"), Day, Day + TimeSpan.FromHours(1));
        _time.Advance(Day + Late);
        await Until.True(async () => await restored.CountAsync(KeyRange.All) == 0, "both keys expire");
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_revision_inside_a_file_includes_an_earlier_renewal(bool hasJournal)
    {
        await using Site site = new();
        KeyValueStore store = await OpenAsync(site, "old");
        await PutBothAsync(store);
        await AdvanceAsync(store, 29 * Day);
        await store.DisposeAsync();
        store = await OpenAsync(site, "old", site.Backup with { Interval = TimeSpan.FromHours(1) });
        await Until.True(() => store.BackupStatus!.LastGood is not null, "the first backup is saved");
        if (!hasJournal)
        {
            await store.DisposeAsync();
            store = await OpenAsync(site, "old");
        }

        await store.Leases.KeepAliveAsync(1);
        long revision = await Site.PutAsync(store, "other");
        await Site.PutAsync(store, "other");
        await store.DisposeAsync();
        await Site.SavedAsync(await OpenAsync(site, "old", site.Backup));

        KeyValueStore restored = await OpenAsync(site, "new", restore: site.Newest with { Revision = revision });

        Assert.Equal(30 * Day, await RemainingAsync(restored, "leased"));
        Assert.InRange(await RemainingAsync(restored, "expiring"), Day, (hasJournal ? Day : 30 * Day) + Late);
    }

    private static async Task PutBothAsync(KeyValueStore store)
    {
        await store.PutAsync("expiring", "", new PutOptions { TimeToLive = 30 * Day });
        await store.Leases.GrantAsync(30 * Day, 1);
        await store.PutAsync("leased", "", new PutOptions { Lease = 1 });
    }

    private static async Task<TimeSpan> RemainingAsync(KeyValueStore store, string key) =>
        (await store.Leases.GetAsync((await Patient.QueryAsync(() => store.GetAsync(key)))!.Lease))!.Remaining;

    private async Task AdvanceAsync(KeyValueStore store, TimeSpan time)
    {
        // The response shows that the leader has loaded its leases, so it counts the time that follows.
        await store.Leases.GetAsync(1);
        _time.Advance(time);
    }

    private Task<KeyValueStore> OpenAsync(Site site, string directory, BackupOptions? backup = null, RestoreOptions? restore = null) =>
        site.OpenAsync(Options(site, directory, backup, restore));

    private KeyValueStoreOptions Options(Site site, string directory, BackupOptions? backup = null, RestoreOptions? restore = null) => new()
    {
        DataDirectory = site.PathOf(directory),
        Backup = backup,
        Restore = restore,
        LeaseTimeProvider = _time,
        RequestTimeout = OneMember.RequestTime,
        StopTimeout = OneMember.RequestTime,
        LogSegmentBytes = 64 * 1024,
        TickInterval = TimeSpan.FromMilliseconds(10),
    };
}
