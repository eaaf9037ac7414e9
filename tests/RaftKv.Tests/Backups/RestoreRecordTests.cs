using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>A store knows that it was restored, however little its revision was raised.</summary>
public sealed class RestoreRecordTests
{
    [Long]
    [Theory]
    [InlineData(0)]
    [InlineData(100_000_000)]
    public async Task A_restored_store_lists_no_service_instance_of_the_original(long revisionBump)
    {
        using TemporaryFolder folder = new();
        using MemoryStream backup = new();
        await using (OneMember original = await OneMember.OpenAsync())
        {
            await using ServiceRegistration registration =
                await original.Store.Services.RegisterAsync("shop", new byte[1], new HoldOptions { TimeToLive = TimeSpan.FromHours(1) });
            await original.Store.BackupAsync(backup);
            Assert.Null(await original.Store.GetRestoreRevisionAsync());
        }
        backup.Position = 0;
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime };
        long restoredRevision = StoreRecovery.Restore(options, backup, revisionBump);
        await using KeyValueStore copy = await KeyValueStore.OpenAsync(options);
        Assert.Equal(restoredRevision, await copy.GetRestoreRevisionAsync());
        long lease = (await copy.RangeAsync(KeyRange.All)).Items[0].Lease;

        Task<IReadOnlyList<ServiceInstance>> listing = copy.Services.ListAsync("shop").AsTask();
        await copy.RangeAsync(KeyRange.All);
        await copy.Leases.RevokeAsync(lease);

        Assert.Empty(await listing);
        await using ServiceRegistration own = await copy.Services.RegisterAsync("shop", new byte[1]);
        Assert.Single(await copy.Services.ListAsync("shop"));
    }

    [Theory]
    [InlineData(0, 5, 9, false)]
    [InlineData(5, 5, 5, true)]
    [InlineData(5, 6, 9, false)]
    [InlineData(0, 5, 5 + StoreRecovery.RevisionBump, true)]
    [InlineData(5, 6, 6 + StoreRecovery.RevisionBump, true)]
    public void A_write_predates_a_restore_by_the_record_or_by_the_default_gap(long recorded, long write, long current, bool expected) =>
        Assert.Equal(expected, new RestoreRecord(recorded).MayPredateRestore(write, current));
}
