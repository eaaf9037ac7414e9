using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>First deliveries follow the commits, and within a transaction its operations.</summary>
public sealed class CommitOrderTests(Homes homes)
{
    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime };

    public static TheoryData<Home> Kinds { get; } = [Home.Embedded, Home.Server, Homes.EtcdRow];

    [Theory, MemberData(nameof(Kinds))]
    public async Task Items_follow_their_commits_and_not_their_preparation(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        // In the first round the consumer reads the queue, and in the second it follows a watch. There are more items than a first page has.
        for (int round = 0; round < 2; round++)
        {
            (string Id, Operation Operation)[] items = [.. (await PrepareAsync(store, "commits", 20)).Reverse()];
            foreach ((_, Operation operation) in items)
                await store.TransactAsync(Transaction.Always(operation));

            Assert.Equal(items.Select(static item => item.Id), (await DrainAsync(store, "commits")).Select(static item => item.Id));
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Items_of_one_transaction_follow_its_operations(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        for (int round = 0; round < 2; round++)
        {
            (string Id, Operation Operation)[] items = await PrepareAsync(store, "operations", 20);
            new Random(round).Shuffle(items);
            Operation[] operations = [.. items.Select(static item => item.Operation)];
            await store.TransactAsync(
                Transaction.Always(operations[..5]).Then(Operation.Nested(Transaction.Always(operations[5..15]))).Then(operations[15..]));

            Assert.Equal(items.Select(static item => item.Id), (await DrainAsync(store, "operations")).Select(static item => item.Id));
        }
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("operations/")));
    }

    [Long, Slow]
    [Theory, MemberData(nameof(Kinds))]
    public async Task A_transaction_has_room_for_128_operations_with_items_in_any_order(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        (string Id, Operation Operation)[] items = [.. (await PrepareAsync(store, "full", 127)).Reverse()];

        TransactionResult result = await store.TransactAsync(
            Transaction.Always([.. items.Select(static item => item.Operation), Operation.Range(KeyRange.Prefix("full/items/"))]));

        Assert.Equal((128, 127), (result.Results.Count, ((RangeResult)result.Results[127]).Count));
        Assert.Equal(items.Select(static item => item.Id), (await DrainAsync(store, "full")).Select(static item => item.Id));
    }

    [Long, Slow]
    [Theory]
    [InlineData(Home.Embedded, false)]
    [InlineData(Home.Embedded, true)]
    [InlineData(Home.Server, false)]
    public async Task The_last_item_of_each_device_in_an_outbox_is_its_stored_value(Home home, bool isOptimistic)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string queue = $"outbox-{isOptimistic}";
        IKeyValueStore[] replicas = [new Interposed(store), new Interposed(store), new Interposed(store)];
        await Task.WhenAll(Enumerable.Range(0, 60).SelectMany(
            device => replicas.Select((replica, edit) => Task.Run(() => EditAsync(replica, $"{queue}-devices/{device}", edit)))));

        Dictionary<string, string> downstream = [];
        foreach (QueueItem item in await DrainAsync(store, queue))
            downstream[item.ValueText.Split('=')[0]] = item.ValueText.Split('=')[1];

        Assert.DoesNotContain(
            (await store.RangeAsync(KeyRange.Prefix($"{queue}-devices/"))).Items, device => downstream[device.KeyText] != device.ValueText);

        async Task EditAsync(IKeyValueStore replica, string device, int edit)
        {
            byte[] change = KeyRange.ToUtf8($"{device}={edit}");
            if (isOptimistic)
            {
                await replica.TransactAsync(async transaction =>
                {
                    transaction.Put(device, $"{edit}");
                    await replica.Queues.EnqueueAsync(transaction, queue, change);
                });
            }
            else
            {
                await replica.TransactAsync(
                    Transaction.Always(Operation.Put(device, $"{edit}"), await replica.Queues.PrepareEnqueueAsync(queue, change)));
            }
        }
    }

    private static async Task<(string Id, Operation Operation)[]> PrepareAsync(IKeyValueStore store, string queue, int count)
    {
        List<(string, Operation)> items = [];
        while (items.Count < count)
            items.Add(await store.Queues.PrepareScheduleAsync(queue, KeyRange.ToUtf8($"{items.Count}")));
        return [.. items];
    }

    private static async Task<List<QueueItem>> DrainAsync(IKeyValueStore store, string queue)
    {
        List<QueueItem> items = [];
        for (; await store.Queues.TakeAsync(queue, NoWait) is { } item; await item.CompleteAsync())
            items.Add(item);
        return items;
    }
}
