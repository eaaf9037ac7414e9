using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>A replicated object, an optimistic transaction and a backup, from which the store is then restored.</summary>
internal static class ObjectUse
{
    public static async Task RunAsync(string directory)
    {
        string backups = Path.Combine(directory, "backups");
        KeyValueStoreOptions options = new()
        {
            DataDirectory = Path.Combine(directory, "first"),
            RequestTimeout = TimeSpan.FromMinutes(1),
            Backup = new BackupOptions { Folder = backups, Interval = TimeSpan.FromMilliseconds(100) },
        };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
        {
            await UseObjectAsync(store);
            await store.TransactAsync(async transaction => transaction.Put("stock", $"{await transaction.GetAsync("stock") ?? "none"}, then 7"));
            await WaitForBackupAsync(store, (await store.GetAsync("stock"))!.ModRevision);
        }

        RestoreOptions source = new() { Folder = backups };
        Console.WriteLine($"backup: {BackupReport.Examine(source).Defects.Count} defects");
        options = new() { DataDirectory = Path.Combine(directory, "second"), RequestTimeout = TimeSpan.FromMinutes(1) };
        RestorePoint.Find(source).Restore(options);
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        using ReplicatedObject<Bank> bank = restored.OpenObject<Bank, BankJson>("bank");
        Console.WriteLine($"restored: {(await restored.GetAsync("stock"))?.ValueText}; {await bank.QueryAsync(Bank.Describe)}");
    }

    private static async Task UseObjectAsync(KeyValueStore store)
    {
        using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank");
        Console.WriteLine($"object: {await bank.ExecuteAsync(new Transfer("reserve", "ada", 100))} left");
        await bank.SnapshotAsync();
        try
        {
            await bank.ExecuteAsync(new Transfer("ada", "bob", 101));
        }
        catch (InvalidOperationException refused)
        {
            Console.WriteLine($"object: {refused.Message}");
        }

        await bank.ExecuteAsync(new Transfer("ada", "bob", 30));
        Console.WriteLine($"object: {await bank.QueryAsync(Bank.Describe)}; healthy {bank.Warning is null && bank.Fault is null}");
    }

    private static async Task WaitForBackupAsync(KeyValueStore store, long revision)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(1));
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20));
        while (!(store.BackupStatus?.Revision >= revision))
            await timer.WaitForNextTickAsync(deadline.Token);
    }
}
