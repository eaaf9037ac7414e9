using RaftKv.Coordination;
using RaftKv.Leases;
using RaftKv.Machine;

namespace RaftKv.Tests.Backups;

/// <summary>Restores keys whose lease began and ended between two backups, although a restart has lost the journal.</summary>
[Long]
public sealed class EndedLeaseTests : IAsyncDisposable
{
    private static readonly TimeSpan Month = TimeSpan.FromDays(30);

    private readonly ManualTime _time = new() { Epoch = new DateTimeOffset(2031, 1, 1, 0, 0, 0, TimeSpan.Zero) };
    private readonly MemoryTarget _target = new();
    private readonly Site _site = new();

    [Theory]
    [InlineData("deleted")]
    [InlineData("revoked")]
    [InlineData("expired")]
    public async Task A_key_that_was_removed_during_an_outage_of_the_target_is_restored_with_its_time_to_live(string removal)
    {
        KeyValueStore store = await OpenAsync("old", savesBackups: true);
        await Site.SavedAsync(store);
        _target.BeforeWrite = static _ => throw new IOException("The target is down.");
        long revision = (await store.PutAsync("k", "v", new PutOptions { TimeToLive = Month })).Revision;
        long lease = (await store.GetAsync("k"))!.Lease;
        if (removal == "deleted")
            await store.DeleteAsync("k");
        else if (removal == "revoked")
            await store.RevokeLeaseAsync(lease);
        _time.Advance(removal == "expired" ? 2 * Month : TimeSpan.FromSeconds(70));
        await Until.True(async () => await store.GetAsync("k") is null, "the key is gone");
        await store.DisposeAsync();
        _target.BeforeWrite = static _ => Task.CompletedTask;

        (KeyValueStore restored, string? warning) = await SaveAndRestoreAsync(revision);

        Assert.InRange((await restored.Leases.GetAsync(lease))!.Remaining, Month, 1.01 * Month);
        Assert.Null(warning);
    }

    [Fact]
    public async Task If_too_many_leases_have_ended_data_is_kept_with_a_warning_and_locks_are_released()
    {
        await using (KeyValueStore first = await OpenAsync("old", savesBackups: true))
            await Site.SavedAsync(first);
        KeyValueStore store = await OpenAsync("old", savesBackups: false);
        await store.Locks.AcquireAsync("lock");
        await store.Queues.EnqueueAsync("queue", "item"u8.ToArray());
        await store.Queues.TakeAsync("queue");
        await store.Leases.GrantAsync(Month, 0xabc);
        long revision = (await store.PutAsync("k", "", new PutOptions { Lease = 0xabc })).Revision;
        foreach (long lease in await store.Leases.ListAsync())
            await store.RevokeLeaseAsync(lease);
        await Task.WhenAll(Enumerable.Range(0, EndedLeaseRingBuffer.CountMax).Select(
            async _ => await store.Leases.RevokeAsync((await store.Leases.GrantAsync(Month)).Id)));
        await store.DisposeAsync();

        (KeyValueStore restored, string? warning) = await SaveAndRestoreAsync(revision);

        Assert.Equal(ILeases.TimeToLiveMax, (await restored.Leases.GetAsync(0xabc))!.TimeToLive);
        Assert.Contains("abc", warning, StringComparison.Ordinal);
        _time.Advance(TimeSpan.FromMinutes(1));
        await Until.True(async () => await restored.Leases.ListAsync() is [0xabc], "the lock and the claim expire");
        Assert.NotNull(await restored.GetAsync("k"));
        await restored.PutAsync("k", "again", new PutOptions { TimeToLive = Month });
        await restored.Leases.RevokeAsync(0xabc);
        Assert.NotNull(await restored.GetAsync("k"));
    }

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    private async Task<(KeyValueStore Store, string? Warning)> SaveAndRestoreAsync(long revision)
    {
        await using (KeyValueStore store = await OpenAsync("old", savesBackups: true))
            await Site.SavedAsync(store);
        RestorePoint point = RestorePoint.Find(new RestoreOptions { Target = _target, Revision = revision });
        point.Restore(Options("new", savesBackups: false));
        return (await OpenAsync("new", savesBackups: false), point.Warning);
    }

    private Task<KeyValueStore> OpenAsync(string directory, bool savesBackups) => _site.OpenAsync(Options(directory, savesBackups));

    private KeyValueStoreOptions Options(string directory, bool savesBackups) => new()
    {
        DataDirectory = _site.PathOf(directory),
        Backup = savesBackups ? _site.Backup with { Folder = null, Target = _target } : null,
        LeaseTimeProvider = _time,
        RequestTimeout = OneMember.RequestTime,
        LogSegmentBytes = 64 * 1024,
        TickInterval = TimeSpan.FromMilliseconds(10),
    };
}
