using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;
using static RaftKv.Tests.JsonTests;

namespace RaftKv.Tests;

/// <summary>Source: docs/using/json.md, and docs/using/recipes.md, paging.</summary>
public sealed class EverydayCallTests
{
    private static readonly KeyRange Orders = KeyRange.Prefix("orders/");

    [Fact]
    public void Every_read_and_write_accepts_a_token_without_options() => SimulatedMember.Run(async member =>
    {
        IKeyValueStore store = member.Store;
        ReadOnlyMemory<byte> memory = "m"u8.ToArray();
        Func<CancellationToken, Task>[] calls =
        [
            async token => await store.PutAsync("a", "1", token),
            async token => await member.Store.PutAsync("b", "2"u8.ToArray(), token),
            async token => await store.PutAsync("c"u8, "3"u8, token),
            async token => await store.PutAsync(memory, memory, token),
            async token => await store.PutAsync("orders/1", new Order("tea", 1), OrderContext.Default.Order, token),
            async token => Assert.Equal("1", (await store.GetAsync("a", token))?.ValueText),
            async token => Assert.Equal("2", (await member.Store.GetAsync("b"u8.ToArray(), token))?.ValueText),
            async token => Assert.Equal("3", (await store.GetAsync("c"u8, token))?.ValueText),
            async token => Assert.Equal("m", (await store.GetAsync(memory, token))?.ValueText),
            async token => Assert.Equal("tea", (await store.GetAsync("orders/1", OrderContext.Default.Order, token))?.Name),
            async token => Assert.Single((await store.RangeAsync(Orders, OrderContext.Default.Order, token)).Items),
            async token => Assert.Equal(5, (await store.RangeAsync(KeyRange.All, token)).Count),
            async token => Assert.Equal(5, await store.CountAsync(KeyRange.All, token)),
            async token => Assert.Equal(1, (await store.DeleteAsync("a", token)).Deleted),
            async token => Assert.Equal(1, (await store.DeleteAsync("c"u8, token)).Deleted),
            async token => Assert.Equal(1, (await store.DeleteAsync(memory, token)).Deleted),
            async token => Assert.Equal(1, (await store.DeleteAsync(Orders, token)).Deleted),
            async token => Assert.Equal(
                "b", Assert.Single(await store.EnumerateAsync(KeyRange.All, token).ToListAsync(CancellationToken.None)).KeyText),
        ];
        CancellationToken canceled = new(canceled: true);

        foreach (Func<CancellationToken, Task> call in calls)
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call(canceled));
            await call(CancellationToken.None);
        }
        await using IAsyncEnumerator<WatchBatch> watch = store.WatchAsync(KeyRange.All, canceled).GetAsyncEnumerator();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await watch.MoveNextAsync());
    });

    [Fact]
    public void Coordination_calls_accept_a_token_without_options() => SimulatedMember.Run(async member =>
    {
        (KeyValueStore store, Order order, byte[] bytes) = (member.Store, new("tea", 1), "1"u8.ToArray());
        Func<CancellationToken, Task>[] calls =
        [
            async token => await (await store.Locks.AcquireAsync("lock", token)).DisposeAsync(),
            async token => await (await store.Locks.TryAcquireAsync("lock", token))!.DisposeAsync(),
            async token => await (await store.Semaphores.AcquireAsync("semaphore", 2, token)).DisposeAsync(),
            async token => await store.Barriers.SignalAndWaitAsync("barrier", 1, token),
            async token => await (await store.Services.RegisterAsync("service", bytes, token)).DisposeAsync(),
            async token => await store.Queues.EnqueueAsync("queue", order, OrderContext.Default.Order, token),
            async token => await store.Queues.ScheduleAsync("queue", bytes, token),
            async token => await store.Queues.ScheduleAsync("queue", order, OrderContext.Default.Order, token),
            async token => await store.TransactAsync(Transaction.Always(await store.Queues.PrepareEnqueueAsync("queue", bytes, token)), token),
            async token => await store.TransactAsync(
                Transaction.Always(await store.Queues.PrepareEnqueueAsync("queue", order, OrderContext.Default.Order, token)), token),
            async token => await (await store.Queues.TakeAsync("queue", token))!.CompleteAsync(token),
        ];

        foreach (Func<CancellationToken, Task> call in calls)
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call(new CancellationToken(canceled: true)));
            await call(CancellationToken.None);
        }

        Assert.Equal(4, (await store.Queues.GetStatusAsync("queue")).Depth);
    });

    [Fact]
    public void Typed_reads_return_values_keys_and_revisions() => SimulatedMember.Run(async member =>
    {
        IKeyValueStore store = member.Store;
        long created = (await store.PutAsync("orders/1", new Order("tea", 1), OrderContext.Default.Order)).Revision;
        long changed = (await store.PutAsync("orders/1", new Order("tea", 2), OrderContext.Default.Order)).Revision;

        RangeResult<Order> page = await store.RangeAsync(Orders, OrderContext.Default.Order);

        KeyValue<Order> item = Assert.Single(page.Items);
        Assert.Equal(("orders/1", new Order("tea", 2), created, changed), (item.Key, item.Value, item.CreateRevision, item.ModRevision));
        Assert.Equal((1, false, changed), (page.Count, page.More, page.Revision));
        Assert.Equal(new Order("tea", 1), await store.GetAsync("orders/1", OrderContext.Default.Order, new() { Revision = created }));
        Assert.Null(await store.GetAsync("orders/2", OrderContext.Default.Order));
        await Assert.ThrowsAsync<ArgumentException>(
            async () => await store.RangeAsync(Orders, OrderContext.Default.Order, new() { KeysOnly = true }));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Pages_list_every_key_once_in_both_directions(bool isDescending) => SimulatedMember.Run(async member =>
    {
        string longest = "orders/2".PadRight(new KeyValueStoreOptions().KeyBytesMax, 'x');
        string[] keys = ["orders/", "orders/1", "orders/1\0", "orders/10", longest, "orders/é"];
        foreach (string key in keys.Append("orders").Append("orders0"))
            await member.Store.PutAsync(key, new Order("tea", 1), OrderContext.Default.Order);

        List<string> listed = [];
        RangeResult<Order> page;
        do
        {
            KeyRange rest = isDescending ? Orders.Before(listed.LastOrDefault()) : Orders.After(listed.LastOrDefault());
            page = await member.Store.RangeAsync(rest, OrderContext.Default.Order, new() { Limit = 1, Descending = isDescending });
            listed.Add(Assert.Single(page.Items).Key);
        }
        while (page.More && listed.Count <= keys.Length);

        Assert.Equal(isDescending ? keys.Reverse() : keys, listed);
    });

    [Fact]
    public void A_continuation_never_leaves_its_range()
    {
        byte[][] keys = [[0], [1], [1, 0], [1, 255], [2], [2, 0], [3], [255]];
        KeyRange[] ranges =
            [KeyRange.All, KeyRange.Single(keys[1]), KeyRange.Prefix(keys[1]), KeyRange.From(keys[4]), KeyRange.Between(keys[4], keys[1])];
        foreach (KeyRange range in ranges)
        {
            Assert.All([range.After(null), range.After(""), range.Before(null), range.Before("")], whole => Assert.Same(range, whole));
            for (int last = 0; last < keys.Length; last++)
            {
                Assert.Equal(keys[(last + 1)..].Where(key => range.Contains(key)), keys.Where(key => range.After(keys[last]).Contains(key)));
                Assert.Equal(keys[..last].Where(key => range.Contains(key)), keys.Where(key => range.Before(keys[last]).Contains(key)));
            }
        }
    }
}
