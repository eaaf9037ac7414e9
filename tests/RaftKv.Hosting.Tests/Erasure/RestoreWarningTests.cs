namespace RaftKv.Hosting.Tests.Erasure;

/// <summary>A restore warns if it brings erased data back.</summary>
public sealed class RestoreWarningTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Backups => Path.Combine(_folder.Path, "backups");

    [Long]
    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "a key that is long enough for backups, 0123")]
    public async Task A_restore_warns_exactly_if_the_backups_show_a_later_erasure(bool erasesInSuccessor, string? key)
    {
        long before = await SaveAsync(key, restores: false, erases: !erasesInSuccessor);
        if (erasesInSuccessor)
            await SaveAsync(key, restores: true, erases: true);
        LineLogger log = new();
        RestoreOptions earlier = new() { Folder = Backups, Revision = before };

        await using KeyValueStore restored = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, Restore = earlier, BackupEncryptionKey = key, LoggerFactory = log,
        });

        Assert.NotNull(await restored.GetAsync("customer"));
        Assert.Contains(log.Lines, static line => line.Contains("before the erasure", StringComparison.Ordinal));
        Assert.Contains("before the erasure", Restore(earlier, key), StringComparison.Ordinal);
        Assert.Null(Restore(new RestoreOptions { Folder = Backups }, key));
        await restored.DeleteAsync("customer");
        Assert.True((await restored.EraseAsync()).IsComplete);
    }

    public void Dispose() => _folder.Dispose();

    private static string? Restore(RestoreOptions options, string? key)
    {
        RestorePoint point = RestorePoint.Find(options);
        point.Restore(new KeyValueStoreOptions { Storage = new MemoryDirectory(), BackupEncryptionKey = key });
        return point.Warning;
    }

    // Returns a revision that has the customer.
    private async Task<long> SaveAsync(string? key, bool restores, bool erases)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(),
            RequestTimeout = Until.WaitLimit,
            Backup = new BackupOptions { Folder = Backups, Interval = TimeSpan.FromSeconds(1) },
            Restore = restores ? new RestoreOptions { Folder = Backups } : null,
            BackupEncryptionKey = key,
        });
        long revision = (await store.PutAsync("customer", "Ada")).Revision;
        await Until.True(() => store.BackupStatus?.Revision >= revision, "the customer is saved");
        if (erases)
        {
            await store.DeleteAsync("customer");
            await store.EraseAsync();
            await Until.True(async () => (await store.GetErasureStatusAsync()).Backup!.IsSaved, "the erasure is saved");
        }
        return revision;
    }
}
