using System.Net;
using System.Net.ServerSentEvents;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Web;

/// <summary>Source: docs/reference/limits.md, "Feeds". The whole process's memory counts, so these tests run alone.</summary>
[Collection(nameof(FeedBudgetTests))]
[CollectionDefinition(nameof(FeedBudgetTests), DisableParallelization = true)]
public sealed class FeedBudgetTests : IAsyncDisposable
{
    private const int Mebibyte = 1024 * 1024;

    private static readonly KeyRange Keys = KeyRange.Prefix("k/");

    private readonly CancellationTokenSource _deadline = new(Until.WaitLimit, TimeProvider.System);
    private readonly Stack<IAsyncDisposable> _open = [];
    private KeyValueStore _member = null!;

    public async ValueTask DisposeAsync()
    {
        await _deadline.CancelAsync();
        while (_open.TryPop(out IAsyncDisposable? newest))
            await newest.DisposeAsync();
        _deadline.Dispose();
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Slow_consumers_of_the_existing_keys_stay_within_the_budget_and_a_fast_one_is_served(bool isClient)
    {
        IKeyValueStore store = await OpenAsync(isClient, budgetBytes: 8 * Mebibyte);
        string[] names = await FillAsync(count: 1500, valueBytes: 1000);
        long bytesBefore = GC.GetTotalMemory(forceFullCollection: true);

        for (int count = 0; count < 60; count++)
            await TakeAsync(Open(store), 100);

        Assert.InRange(GC.GetTotalMemory(forceFullCollection: true) - bytesBefore, long.MinValue, 24 * Mebibyte);
        Assert.Equal(names, await TakeAsync(Open(store), names.Length));
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Slow_consumers_of_a_large_deletion_share_one_copy_and_a_fast_one_is_served(bool isClient)
    {
        IKeyValueStore store = await OpenAsync(isClient, budgetBytes: 8 * Mebibyte);
        string[] names = await FillAsync(count: 20_000, valueBytes: 1);
        IAsyncEnumerator<FeedEvent>[] feeds = [.. Enumerable.Range(0, 21).Select(_ => Open(store, changesOnly: true))];
        foreach (IAsyncEnumerator<FeedEvent> feed in feeds)
            Assert.True(await feed.MoveNextAsync());
        await _member.DeleteAsync(Keys);
        long bytesBefore = GC.GetTotalMemory(forceFullCollection: true);

        await Task.WhenAll(feeds.Skip(1).Select(static feed => TakeAsync(feed, 1)));

        Assert.InRange(GC.GetTotalMemory(forceFullCollection: true) - bytesBefore, long.MinValue, 24 * Mebibyte);
        Assert.Equal(names, await TakeAsync(feeds[0], names.Length));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_feed_without_any_room_delivers_every_key_and_change_once_and_returns_its_memory(bool isClient)
    {
        IKeyValueStore store = await OpenAsync(isClient, budgetBytes: 2);
        List<string> expected = [.. await FillAsync(count: 600, valueBytes: 100), await PutAsync("k/large", 100_000)];
        expected.Add(await PutAsync("k/longest".PadRight(new KeyValueStoreOptions().KeyBytesMax, 't'), 1));
        expected.Add(await PutAsync("k/z", 100_000));
        IAsyncEnumerator<FeedEvent> feed = Open(store);
        List<string> seen = await TakeAsync(feed, expected.Count);

        await _member.DeleteAsync(Keys);
        expected = [.. expected, .. expected, .. await FillAsync(count: 600, valueBytes: 100), await PutAsync("k/large", 100_000)];
        seen.AddRange(await TakeAsync(feed, expected.Count - seen.Count));
        await feed.DisposeAsync();

        Assert.Equal(expected, seen);
        Assert.Equal(0, FeedMemoryBudget.Of(store).BytesUsed);
    }

    [Long]
    [Fact]
    public async Task Stalled_consumers_lose_their_memory_to_a_waiting_feed_and_later_continue_without_a_gap()
    {
        IKeyValueStore store = await OpenAsync(isClient: false, budgetBytes: 2);
        string[] names = await FillAsync(count: 1000, valueBytes: 1);
        IAsyncEnumerator<FeedEvent> changes = Open(store, changesOnly: true);
        Assert.True(await changes.MoveNextAsync());
        await _member.DeleteAsync(Keys);
        List<string> deleted = await TakeAsync(changes, 10);
        string[] existing = [await PutAsync("k/a", 1), await PutAsync("k/b", 100_000), await PutAsync("k/c", 1)];

        IAsyncEnumerator<FeedEvent> snapshot = Open(store);
        List<string> listed = await TakeAsync(snapshot, 1);
        deleted.AddRange(await TakeAsync(changes, 990));
        await changes.DisposeAsync();
        listed.AddRange(await TakeAsync(snapshot, 2));

        Assert.Equal(names, deleted);
        Assert.Equal(existing, listed);
    }

    [Long]
    [Fact]
    public async Task A_browser_that_stalls_on_a_large_value_is_disconnected_so_that_another_is_served()
    {
        IKeyValueStore store = await OpenAsync(isClient: false, budgetBytes: 2);
        await PutAsync("k/large", 100_000);
        TaskCompletionSource stalled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WebReplica replica = await WebReplica.StartAsync(static _ => { }, app =>
        {
            app.MapGet("/fast", (HttpContext http) => TypedResults.ServerSentEvents(store.StreamFeedAsync(Keys, http)));
            app.MapGet("/slow", (HttpContext http) => TypedResults.ServerSentEvents(store.StreamFeedAsync(Keys, http)
                .Where(async (SseItem<string> item, CancellationToken _) =>
                {
                    if (item.EventType == "put" && stalled.TrySetResult())
                        await Task.Delay(Until.WaitLimit, TimeProvider.System, http.RequestAborted);
                    return true;
                })));
        });
        _open.Push(replica);
        Task slow = replica.ListenAsync("/slow").CountAsync().AsTask();
        await stalled.Task.WaitAsync(_deadline.Token);

        SseItem<string> put = await replica.ListenAsync("/fast").FirstAsync(static item => item.EventType == "put");

        Assert.Contains("k/large", put.Data, StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<IOException>(() => slow);
    }

    // Returns the keys of the next puts and deletes. Only a feed's first event may be a reset.
    private static async Task<List<string>> TakeAsync(IAsyncEnumerator<FeedEvent> feed, int count)
    {
        List<string> keys = [];
        while (keys.Count < count && await feed.MoveNextAsync())
        {
            Assert.True(feed.Current.Kind != FeedEventKind.Reset || keys.Count == 0);
            if (feed.Current.Kind is FeedEventKind.Put or FeedEventKind.Delete)
                keys.Add(feed.Current.KeyText);
        }
        return keys;
    }

    private IAsyncEnumerator<FeedEvent> Open(IKeyValueStore store, bool changesOnly = false)
    {
        IAsyncEnumerator<FeedEvent> feed =
            store.ReadFeedAsync(Keys, options: new() { ChangesOnly = changesOnly }).GetAsyncEnumerator(_deadline.Token);
        _open.Push(feed);
        return feed;
    }

    private async Task<string> PutAsync(string key, int valueBytes)
    {
        await _member.PutAsync(key, new string('v', valueBytes));
        return key;
    }

    private async Task<string[]> FillAsync(int count, int valueBytes)
    {
        string[] names = [.. Enumerable.Range(0, count).Select(static number => $"k/{number:d5}")];
        foreach (string[] some in names.Chunk(100))
            await _member.TransactAsync(Transaction.Always([.. some.Select(name => Operation.Put(name, new string('v', valueBytes)))]));
        return names;
    }

    private async Task<IKeyValueStore> OpenAsync(bool isClient, long budgetBytes)
    {
        _member = await KeyValueStore.OpenAsync(
            new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, MemoryBudgetBytes = 64 * Mebibyte });
        _open.Push(_member);
        IKeyValueStore store = _member;
        if (isClient)
        {
            IPEndPoint api = new(IPAddress.Loopback, TestServer.FreePort());
            _open.Push(await WebReplica.StartAsync(
                builder => builder.Services.UseRaftKvStore(_member).AddEtcdApi().AddEtcdServer(api), static _ => { }));
            RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"{api}", RequestTimeout = Until.WaitLimit });
            _open.Push(client);
            store = client;
        }
        FeedMemoryBudget.Of(store).BytesMax = budgetBytes;
        return store;
    }
}
