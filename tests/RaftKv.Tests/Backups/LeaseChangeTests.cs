using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Records;

namespace RaftKv.Tests.Backups;

/// <summary>A change file holds the leases that have changed, and not the whole table.</summary>
public sealed class LeaseChangeTests
{
    private const int Leases = 500;
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    private readonly ManualTime _time = new() { Epoch = new DateTimeOffset(2031, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task Change_files_follow_the_leases_that_changed_and_restore_all_of_them(bool isBySetting)
    {
        await using Site site = new();
        KeyValueStore store = await OpenAsync(site, "old", site.Backup);
        await store.WaitForLeaderAsync();
        await store.Members.ActivateFormatAsync();
        await store.Records.ChangeAsync([new RecordChange { Name = "large", Value = Incompressible.Bytes(4000) }]);
        LeaseGrant[] leases = await Task.WhenAll(Enumerable.Range(0, Leases).Select(_ => store.Leases.GrantAsync(30 * Day).AsTask()));
        await AdvanceAsync(store, leases[0].Id, Day);
        await Site.SavedAsync(store);
        string[] earlierFiles = site.Files("*.changes");

        await AdvanceAsync(store, leases[0].Id, 9 * Day);
        await Site.SavedAsync(store);
        long added = (await store.Leases.GrantAsync(5 * Day)).Id;
        await store.PutAsync("session", "", new PutOptions { Lease = added });
        await store.Leases.RevokeAsync(leases[1].Id);
        await store.Leases.KeepAliveAsync(leases[2].Id);
        await Site.SavedAsync(store);
        await store.DisposeAsync();

        // The table takes more than 4,000 bytes for its random IDs alone.
        Assert.All(site.Files("*.changes").Except(earlierFiles), file => Assert.InRange(new FileInfo(file).Length, 1, 500));
        if (!isBySetting)
            RestorePoint.Find(site.Newest).Restore(Options(site, "new"));
        KeyValueStore restored = await OpenAsync(site, "new", restore: isBySetting ? site.Newest : null);
        Assert.Equal(leases.Select(lease => lease.Id).Append(added).Except([leases[1].Id]).Order(), (await restored.Leases.ListAsync()).Order());
        Assert.InRange((await restored.Leases.GetAsync(leases[0].Id))!.Remaining, 20 * Day, (20 * Day) + TimeSpan.FromHours(1));
        Assert.Equal(30 * Day, (await restored.Leases.GetAsync(leases[2].Id))!.Remaining);
        Assert.Equal(4000, (await restored.Records.GetAsync("large"))!.Value.Length);
        Assert.Null(await restored.Records.GetAsync("raftkv/journal"));
    }

    // Returns when the log has the new time and the deadlines of all leases.
    private async Task AdvanceAsync(KeyValueStore store, long leaseId, TimeSpan time)
    {
        await store.Leases.GetAsync(leaseId);
        long clockBefore = ReadClock();
        _time.Advance(time);
        await Until.True(() => ReadClock() >= clockBefore + time.TotalMilliseconds, "the clock is logged");

        long ReadClock() => store.Reader.Read(ClusterClockRecord.Read).Reading.Time.UptimeMillis;
    }

    private Task<KeyValueStore> OpenAsync(Site site, string directory, BackupOptions? backup = null, RestoreOptions? restore = null) =>
        site.OpenAsync(Options(site, directory, backup, restore));

    private KeyValueStoreOptions Options(Site site, string directory, BackupOptions? backup = null, RestoreOptions? restore = null) => new()
    {
        DataDirectory = site.PathOf(directory),
        Backup = backup,
        Restore = restore,
        // The default limit is stored as a record soon after the first start, and a changed record puts all records into a change file.
        HistoryBytesMax = 0,
        LeaseTimeProvider = _time,
        RequestTimeout = OneMember.RequestTime,
        StopTimeout = OneMember.RequestTime,
        LogSegmentBytes = 64 * 1024,
        TickInterval = TimeSpan.FromMilliseconds(10),
    };
}
