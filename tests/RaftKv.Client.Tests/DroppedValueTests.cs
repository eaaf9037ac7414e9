using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>Values that the history does not keep, seen through a client.</summary>
public sealed class DroppedValueTests(Homes homes)
{
    [Fact]
    public async Task A_read_of_a_dropped_value_is_refused_and_an_optimistic_transaction_retries()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        long revision = await PutCacheEntryAsync(store, "old");
        int attempts = 0;

        string? seen = await store.TransactAsync(async transaction =>
        {
            await transaction.GetAsync("hot/a");
            if (++attempts == 1)
                await PutCacheEntryAsync(store, "new");
            return await transaction.GetAsync("hot/b");
        });

        Assert.Equal(2, attempts);
        Assert.EndsWith("new", seen, StringComparison.Ordinal);
        RangeOptions past = new() { Revision = revision };
        await Assert.ThrowsAsync<CompactedException>(async () => await store.RangeAsync(KeyRange.Prefix("hot/"), past));
        RaftKvException applied = await Assert.ThrowsAsync<RaftKvException>(
            async () => await store.TransactAsync(Transaction.Always(Operation.Put("hot/a", ""), Operation.Range(KeyRange.Single("hot/b"), past))));
        Assert.Equal(WriteOutcome.Applied, applied.Outcome);
    }

    [Fact]
    public async Task The_error_does_not_invent_a_compacted_revision_that_the_server_has_not_reported()
    {
        Grpc.Core.Status compacted = new(Grpc.Core.StatusCode.OutOfRange, "etcdserver: mvcc: required revision has been compacted");
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(_ => Task.FromResult(compacted));
        ManualTime time = new();
        await using RaftKvClient client = TestClient.Connect(server.Address, time);

        Task read = client.GetAsync("a", new ReadOptions { Revision = 2 }).AsTask();
        await server.WatchOpened.Task.WaitAsync(Until.WaitLimit);
        time.Advance(Until.WaitLimit);

        CompactedException refused = await Assert.ThrowsAsync<CompactedException>(() => read.WaitAsync(Until.WaitLimit));
        Assert.EndsWith("Read the current revision.", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_optimistic_transaction_finishes_although_its_values_are_dropped_during_every_attempt()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        await PutCacheEntryAsync(store, "0");
        int attempts = 0;

        (string? single, string inRange) = await store.TransactAsync(async transaction =>
        {
            await transaction.GetAsync("cold");
            Assert.InRange(++attempts, 1, 3);
            await PutCacheEntryAsync(store, $"{attempts}");
            return (await transaction.GetAsync("hot/b"), (await transaction.RangeAsync(KeyRange.Prefix("hot/b")))[0].ValueText);
        });

        // Both reads see the value from the start of the third attempt.
        Assert.EndsWith("2", single, StringComparison.Ordinal);
        Assert.Equal(single, inRange);
    }

    [Fact]
    public async Task A_watch_from_the_past_continues_after_a_dropped_value()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        long revision = await PutCacheEntryAsync(store, "first");
        await PutCacheEntryAsync(store, "second");

        List<WatchEvent> changes = await store.WatchAsync(KeyRange.Single("hot/b"), new WatchOptions { FromRevision = revision })
            .SelectMany(static batch => batch.Events).Take(2).ToListAsync();

        Assert.Equal([revision, revision + 1], changes.Select(static change => change.Revision));
    }

    // A client declares the prefix with the first entry of a cache.
    private static async Task<long> PutCacheEntryAsync(IKeyValueStore store, string value)
    {
        byte[] entry = [.. DeclaredCachePrefixTracker.CacheEntryFirstByte.Span, .. KeyRange.ToUtf8(value)];
        return (await store.PutAsync("hot/b"u8.ToArray(), entry, new PutOptions { CachePrefix = "hot/"u8.ToArray() })).Revision;
    }
}
