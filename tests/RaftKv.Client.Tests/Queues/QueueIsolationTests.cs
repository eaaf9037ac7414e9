using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Neither the application's own keys nor a failing item get in the way of a queue with default options.</summary>
public sealed class QueueIsolationTests(Homes homes)
{
    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime };

    [Long]
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_queue_neither_delivers_nor_changes_keys_that_it_did_not_write(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string[] folders = ["items", "taken", "takers", "attempts", "dead"];
        string[] names = ["7", "0000000000000000001", "0000000000000000001-not-a-hex-number", .. Enumerable.Range(0, 20).Select(i => $"{i:d20}")];
        // The endings differ between folders, or a record under "taken" would hide its namesake under "items".
        string[] records = [.. folders.SelectMany((folder, at) => names.Select(name => $"payments/{folder}/{name}{new string('x', at)}"))
            .Order(StringComparer.Ordinal)];
        await Task.WhenAll(records.Select(key => store.PutAsync(key, "record").AsTask()));
        await store.Queues.EnqueueAsync("payments", "item"u8.ToArray());

        List<string> received = [];
        while (received.Count < 3 && await store.Queues.TakeAsync("payments", NoWait) is { } item)
        {
            received.Add(item.ValueText);
            await item.CompleteAsync();
        }

        Assert.Equal(["item"], received);
        IReadOnlyList<KeyValue> left = (await store.RangeAsync(KeyRange.Prefix("payments/"))).Items;
        Assert.Equal(records.Select(key => (key, 1L)), left.Select(pair => (pair.KeyText, pair.Version)));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_item_that_always_fails_stays_queued_without_blocking_the_next_item(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.Queues.EnqueueAsync("poisoned", "bad"u8.ToArray());
        await store.Queues.EnqueueAsync("poisoned", "good"u8.ToArray());

        List<string> received = [];
        while (received.Count < 12)
        {
            await using QueueItem item = (await store.Queues.TakeAsync("poisoned", NoWait))!;
            received.Add(item.ValueText);
            if (item.ValueText == "good")
                await item.CompleteAsync();
        }

        Assert.Equal(["bad", "bad", "good", .. Enumerable.Repeat("bad", 9)], received);
    }
}
