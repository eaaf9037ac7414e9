namespace RaftKv.Released;

/// <summary>Writes a store with a queue of groups and owned partitions (webhooks). It stays open, so that its holders keep their keys.</summary>
internal static class WebhookWriter
{
    public static async Task WriteAsync(string target)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "webhooks")));
        await Webhooks.FillQueueAsync(store);
        _ = Webhooks.RunPartitionsAsync(store, static _ => { }, CancellationToken.None);
        await Billing.WaitForKeysAsync(store, $"{Webhooks.Partitions}/partition-owners/", Webhooks.PartitionCount);
    }
}
