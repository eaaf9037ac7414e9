using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Consumers that crashed while they waited. Their leases outlast the tests.</summary>
public sealed class CrashedConsumerTests(Homes homes)
{
    private static readonly WaitOptions Patient = new() { TimeToLive = Homes.LeaseTime };

    [Long]
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Crashed_consumers_between_live_ones_do_not_hold_up_ready_items(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        List<Task<QueueItem?>> waiting = [];
        for (int process = 1; process <= 3; process++)
        {
            await AddCrashedAsync(store, "stalled");
            waiting.Add(new Interposed(store).Queues.TakeAsync("stalled", Patient).AsTask());
            await Until.True(async () => await store.CountAsync(KeyRange.Prefix("stalled/")) == 2 * process, "it waits");
        }

        foreach (string value in new[] { "a", "b", "c" })
            await store.Queues.EnqueueAsync("stalled", KeyRange.ToUtf8(value));

        QueueItem?[] taken = await Task.WhenAll(waiting);
        Assert.Equal([("a", 1), ("b", 1), ("c", 1)], taken.Select(static item => (item!.ValueText, item.Attempt)).Order());
        await Task.WhenAll(taken.Select(static item => item!.CompleteAsync().AsTask()));
    }

    [Fact]
    public async Task A_consumer_that_polls_gets_past_a_crashed_one()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        await AddCrashedAsync(store, "polled");
        await store.Queues.EnqueueAsync("polled", "a"u8.ToArray());
        WaitOptions noWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime };
        QueueItem? item = null;

        await Until.True(async () => (item = await store.Queues.TakeAsync("polled", noWait)) is not null, "it has the item");

        await item!.CompleteAsync();
    }

    private static async Task AddCrashedAsync(IKeyValueStore store, string name)
    {
        long lease = (await store.Leases.GrantAsync(Homes.LeaseTime)).Id;
        string key = new QueueKeyLayout(name).WaitingProcessKeys.KeyText(QueueItemIdCodec.Create((ulong)lease, dueAt: null));
        await store.PutAsync(key, "", new PutOptions { Lease = lease });
    }
}
