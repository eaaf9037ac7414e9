using System.Collections.Concurrent;
using RaftKv.Coordination;

namespace RaftKv.Released.Tests;

/// <summary>The groups and partitions of a killed process of an earlier release continue once its leases are gone.</summary>
public sealed class ReleasedWebhookTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithGroups), MemberType = typeof(ReleasedFiles))]
    public async Task A_queue_drains_completely_and_each_group_keeps_its_order(string release)
    {
        using ReleasedFiles files = new(release, "webhooks");
        await using KeyValueStore store = await OpenWithoutHoldersAsync(files);

        List<string> values = await Reminders.DrainQueueAsync(store, Webhooks.Queue);

        foreach (string group in Webhooks.Groups)
        {
            Assert.Equal(
                Enumerable.Range(1, Webhooks.ItemsPerGroup).Select(number => $"{group} {number}").Except(["started 1"]),
                values.Where(value => value.StartsWith(group, StringComparison.Ordinal)));
        }
        Assert.Contains("alone", values);
        Assert.Equal(0, (await store.Queues.GetStatusAsync(Webhooks.Queue)).Depth);
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithGroups), MemberType = typeof(ReleasedFiles))]
    public async Task Each_partition_gets_a_new_owner(string release)
    {
        using ReleasedFiles files = new(release, "webhooks");
        await using KeyValueStore store = await OpenWithoutHoldersAsync(files);
        using CancellationTokenSource stopping = new();
        ConcurrentBag<int> started = [];

        Task running = Webhooks.RunPartitionsAsync(store, partition => started.Add(partition.Index), stopping.Token);
        await Until.True(() => started.Count >= Webhooks.PartitionCount, "all partitions run");
        await stopping.CancelAsync();
        await running;

        Assert.Equal(Enumerable.Range(0, Webhooks.PartitionCount), started.Order());
    }

    private static async Task<KeyValueStore> OpenWithoutHoldersAsync(ReleasedFiles files)
    {
        ManualTime time = new() { Epoch = files.WrittenAt };
        KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("webhooks"), time: time));
        long[] leases = [.. (await store.RangeAsync(KeyRange.All)).Items.Select(static pair => pair.Lease).Where(static id => id != 0).Distinct()];
        Assert.Equal(2, leases.Length);
        foreach (long lease in leases)
            await store.RevokeLeaseAsync(lease);
        return store;
    }
}
