using System.Globalization;
using System.Text;
using RaftKv.Leases;

namespace RaftKv.Released;

/// <summary>Writes the stores that use machine format 8 (ended, full), and a store whose working set was overwritten many times (skewed).</summary>
internal static class SpaceWriter
{
    private const int SkewedKeys = 4000;

    /// <summary>A lease begins and ends after the last backup, so only the store knows its time to live. ended.REVISION.txt has that lease.</summary>
    public static async Task WriteEndedLeaseAsync(string target)
    {
        KeyValueStoreOptions options = Layout.BackedUp(Path.Combine(target, "ended"));
        await using (KeyValueStore saving = await KeyValueStore.OpenAsync(options))
            await BackupWriter.WaitUntilSavedAsync(saving, (await saving.PutAsync("saved", "before the lease")).Revision);

        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(options.DataDirectory!));
        LeaseGrant lease = await store.Leases.GrantAsync(TimeSpan.FromDays(30), id: 4711);
        long revision = (await store.PutAsync("leased", "for a month", new PutOptions { Lease = lease.Id })).Revision;
        await File.WriteAllTextAsync(Path.Combine(target, $"ended.{revision}.txt"), await Contents.DescribeWithLeasesAsync(store));
        await store.Leases.RevokeAsync(lease.Id);
    }

    /// <summary>A backlog fills the store, and a consumer completes items with commands that use the reserve.</summary>
    public static async Task WriteFullAsync(string target)
    {
        // Not disposed: the kill leaves those commands in the log only.
        KeyValueStore store = await KeyValueStore.OpenAsync(Layout.WithQuota(Path.Combine(target, "full")));
        int enqueued = 0;
        try
        {
            for (; enqueued < 10_000; enqueued++)
                await store.Queues.EnqueueAsync(Reminders.Queue, Encoding.UTF8.GetBytes($"{enqueued}".PadRight(800)));
            throw new InvalidOperationException($"The store has accepted {enqueued} items, although they exceed its quota.");
        }
        catch (RaftKvException full) when (full.Error == RaftKvError.NoSpace)
        {
            for (int i = 0; i < Layout.CompletedWhileFull; i++)
                await (await store.Queues.TakeAsync(Reminders.Queue, Reminders.NoWait))!.CompleteAsync();
        }

        await File.WriteAllTextAsync(Path.Combine(target, "full.txt"), await Contents.DescribeAsync(store));
    }

    /// <summary>Overwrites every fifth key again and again, and compacts. skewed.space.txt has the space in use after each round.</summary>
    public static async Task WriteSkewedAsync(string target)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.WithSmallCache(Path.Combine(target, "skewed")));
        StringBuilder space = new($"{SkewedKeys} keys with values of 300 bytes\n");
        for (int round = 0; round <= 30; round++)
        {
            string value = $"round {round}".PadRight(300, '.');
            foreach (int[] keys in Enumerable.Range(0, SkewedKeys).Where(key => round == 0 || key % 5 == 0).Chunk(100))
                await Task.WhenAll(keys.Select(key => store.PutAsync($"key/{key:d5}", value).AsTask()));
            await store.CompactAsync(store.Status.Revision);
            space.Append(CultureInfo.InvariantCulture, $"after round {round}: {store.Status.StoreBytesUsed} bytes in use\n");
        }

        await store.PutAsync("last", "after the compaction");
        await File.WriteAllTextAsync(Path.Combine(target, "skewed.txt"), await Contents.DescribeAsync(store));
        await File.WriteAllTextAsync(Path.Combine(target, "skewed.space.txt"), space.ToString());
    }
}
