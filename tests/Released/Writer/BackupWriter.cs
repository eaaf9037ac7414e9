using RaftKv.Leases;
using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>
/// Writes a store (backed-up) and its backup chain (backups). For each step, backups.REVISION.txt has the keys and leases, and
/// backups.REVISION.bank.txt the state of the object.
/// </summary>
internal static class BackupWriter
{
    public static async Task WriteAsync(string target)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.BackedUp(target));
        using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank");
        await store.PutAsync("orders/1", "paid");
        await SaveAsync();

        LeaseGrant lease = await store.Leases.GrantAsync(TimeSpan.FromDays(1), id: 4711);
        await store.PutAsync("leased", "for a day", new PutOptions { Lease = lease.Id });
        await store.PutAsync("large", new string('x', 200_000));
        await SaveAsync();

        await bank.ExecuteAsync(new Transfer("reserve", "ada", 100));
        await bank.SnapshotAsync();
        await SaveAsync();

        await bank.ExecuteAsync(new Transfer("ada", "bob", 30));
        // This revision lies in the middle of a file.
        await DescribeAsync();
        await store.DeleteAsync(KeyRange.Prefix("orders/"));
        await bank.ExecuteAsync(new Transfer("bob", "eve", 5));
        await SaveAsync();

        await store.PutAsync("orders/2", "open");
        await SaveAsync();

        async Task<long> DescribeAsync()
        {
            string state = await bank.QueryAsync(Bank.Describe);
            string keys = await Contents.DescribeWithLeasesAsync(store);
            long revision = store.Status.Revision;
            await File.WriteAllTextAsync(Path.Combine(target, $"backups.{revision}.txt"), keys);
            await File.WriteAllTextAsync(Path.Combine(target, $"backups.{revision}.bank.txt"), state);
            return revision;
        }

        async Task SaveAsync() => await WaitUntilSavedAsync(store, await DescribeAsync());
    }

    /// <summary>
    /// Writes a store and its chain below leases. Each change file after the first holds only a new and a revoked lease, so a restore needs the
    /// earlier files for the other leases. leases.REVISION.txt describes each step.
    /// </summary>
    public static async Task WriteChangedLeasesAsync(string target)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.BackedUp(Path.Combine(target, "leases")));
        for (int id = 1; id <= 200; id++)
            await store.Leases.GrantAsync(TimeSpan.FromDays(id), id);
        for (int step = 1; step <= 5; step++)
        {
            await store.Leases.RevokeAsync(step);
            await store.Leases.GrantAsync(TimeSpan.FromDays(step), 1000 + step);
            await store.PutAsync($"revoked-next/{step}", "old lease", new PutOptions { Lease = step + 1 });
            long revision = (await store.PutAsync($"kept/{step}", "new lease", new PutOptions { Lease = 1000 + step })).Revision;
            await File.WriteAllTextAsync(Path.Combine(target, $"leases.{revision}.txt"), await Contents.DescribeWithLeasesAsync(store));
            await WaitUntilSavedAsync(store, revision);
        }
    }

    public static async Task WaitUntilSavedAsync(KeyValueStore store, long revision)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(1));
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20));
        while (store.BackupStatus?.Revision != revision)
            await timer.WaitForNextTickAsync(deadline.Token);
    }
}
