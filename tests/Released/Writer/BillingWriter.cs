using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Released;

/// <summary>
/// Writes an application with job state (jobs), a store with a queue (queue), and a store with packed values and a completed erasure (packed),
/// with its encrypted backup chain (encrypted). encrypted.REVISION.txt has the keys of a saved revision.
/// </summary>
internal static class BillingWriter
{
    public static async Task WriteAsync(string target)
    {
        using (IHost host = await Billing.StartAsync(Path.Combine(target, "jobs"), TimeProvider.System))
        {
            await Billing.WaitForKeysAsync(host.Services.GetRequiredService<KeyValueStore>(), "runs/", 3);
            await host.StopAsync();
        }

        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "queue"))))
            await Billing.FillQueueAsync(store);
        await WritePackedAsync(target);
    }

    private static async Task WritePackedAsync(string target)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Packed(target));
        await store.PutAsync("customers/ada", "to be erased");
        await SaveAsync();
        Random random = new(1);
        for (int i = 1; i <= 12; i++)
        {
            byte[] incompressible = new byte[700 * i];
            random.NextBytes(incompressible);
            await store.PutAsync($"scans/{i}", incompressible);
            await store.PutAsync($"documents/{i}", string.Concat(Enumerable.Range(0, 50 * i).Select(line => $$"""{"line":{{line}},"paid":true}""")));
        }

        await store.DeleteAsync("customers/ada");
        await SaveAsync();
        ErasureStatus erasure = await store.EraseAsync();
        await File.WriteAllTextAsync(Path.Combine(target, "packed.erasure.txt"), $"{erasure.Revision} {erasure.Members.Single().IsDone}");
        await store.DeleteAsync("scans/2");
        await store.PutAsync("documents/3", new string('x', 3000));
        await SaveAsync();
        await File.WriteAllTextAsync(Path.Combine(target, "packed.txt"), await Contents.DescribeAsync(store));

        async Task SaveAsync()
        {
            string keys = await Contents.DescribeWithLeasesAsync(store);
            await File.WriteAllTextAsync(Path.Combine(target, $"encrypted.{store.Status.Revision}.txt"), keys);
            await BackupWriter.WaitUntilSavedAsync(store, store.Status.Revision);
        }
    }
}
