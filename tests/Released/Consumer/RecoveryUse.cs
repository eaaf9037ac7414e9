using RaftKv.Node;

namespace RaftKv.Released;

/// <summary>An application that forces a new cluster on its store.</summary>
internal static class RecoveryUse
{
    public static async Task RunAsync(string directory)
    {
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Options(directory, "before")))
            await store.PutAsync("key", "kept");

        ForcedCluster forced = StoreRecovery.ForceNewCluster(Options(directory, "before"), "after", acceptDamage: true);
        await using KeyValueStore survivor = await KeyValueStore.OpenAsync(Options(directory, "after"));
        Console.WriteLine($"forced from {forced.OldClusterId} to {forced.NewClusterId}: {(await survivor.GetAsync("key"))?.ValueText}");
    }

    private static KeyValueStoreOptions Options(string directory, string clusterId) =>
        new() { DataDirectory = directory, ClusterId = clusterId, RequestTimeout = TimeSpan.FromMinutes(1) };
}
