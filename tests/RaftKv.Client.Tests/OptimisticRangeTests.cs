using RaftKv.Client.Tests.Support;

namespace RaftKv.Client.Tests;

/// <summary>Range reads in optimistic transactions, wherever the store is.</summary>
public sealed class OptimisticRangeTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Five_callers_that_add_a_key_to_an_empty_range_add_one_key(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange seats = KeyRange.Prefix("seats/");
        TaskCompletionSource allCounted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int counts = 0;

        await Task.WhenAll(Enumerable.Range(0, 5).Select(caller => store.TransactAsync(async transaction =>
        {
            if (await transaction.CountAsync(seats) == 0)
                transaction.Put($"seats/{caller}", "taken");
            if (Interlocked.Increment(ref counts) == 5)
                allCounted.SetResult();
            await allCounted.Task;
        }).AsTask()));

        Assert.Equal(1, await store.CountAsync(seats));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Inserts_updates_and_deletes_inside_a_large_range_conflict_but_writes_outside_do_not(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        foreach (int[] numbers in Enumerable.Range(0, 1000).Chunk(100))
            await store.TransactAsync(Transactions.Transaction.Always([.. numbers.Select(n => Transactions.Operation.Put($"wide/{n}", "v"))]));
        Queue<Func<Task>> interference = new(
        [
            async () => await store.PutAsync("wide/new", "v"),
            async () => await store.PutAsync("wide/500", "changed"),
            async () => await store.DeleteAsync("wide/999"),
            async () => await store.DeleteAsync("wide/0"),
            async () => await store.PutAsync("wide0", "outside"),
        ]);

        await store.TransactAsync(async transaction =>
        {
            transaction.Put("wide-count", $"{(await transaction.RangeAsync(KeyRange.Prefix("wide/"))).Count}");
            await interference.Dequeue()();
        });

        Assert.Empty(interference);
        Assert.Equal("999", (await store.GetAsync("wide-count"))!.ValueText);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_range_read_sees_the_transactions_own_writes_and_a_put_keeps_the_lease(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync("own/b", "old", new PutOptions { Lease = lease });
        await store.PutAsync("own/c", "old");
        await store.PutAsync("own/d", "old");

        await store.TransactAsync(async transaction =>
        {
            transaction.Put("own/a", "new");
            transaction.Put("own/d", "new");
            transaction.Put("owner", "outside");
            transaction.Delete("own/c");
            IReadOnlyList<KeyValue> seen = await transaction.RangeAsync(KeyRange.Prefix("own/"));
            Assert.Equal(["own/a=new", "own/b=old", "own/d=new"], seen.Select(static pair => $"{pair.KeyText}={pair.ValueText}"));
            Assert.Equal(3, await transaction.CountAsync(KeyRange.Prefix("own/")));
            transaction.Put("own/b", "new");
        });

        Assert.Equal(lease, (await store.GetAsync("own/b"))!.Lease);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_count_of_a_large_range_conflicts_with_every_change_and_sees_later_writes_of_its_transaction(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange range = KeyRange.Prefix("counted/");
        foreach (int[] numbers in Enumerable.Range(100, 300).Chunk(100))
            await store.TransactAsync(Transactions.Transaction.Always([.. numbers.Select(n => Transactions.Operation.Put($"counted/{n}", "v"))]));
        Interposed interposed = new(store);
        Queue<Func<Task>> interference = new(
        [
            async () => await store.DeleteAsync("counted/399"),
            async () => await store.TransactAsync(
                Transactions.Transaction.Always(Transactions.Operation.Delete("counted/398"), Transactions.Operation.Put("counted/new", "v"))),
            () =>
            {
                // After the keys were read for the commit.
                interposed.Before = async call => _ = call == "Transact" ? await store.DeleteAsync("counted/397") : null;
                return Task.CompletedTask;
            },
            async () => await store.CompactAsync((await store.PutAsync("elsewhere", "")).Revision),
        ]);
        List<long> counts = [];

        await interposed.TransactAsync(async transaction =>
        {
            counts.Add(await transaction.CountAsync(range));
            transaction.Put("counted-sum", $"{counts[^1]}");
            await interference.Dequeue()();
        });
        await store.TransactAsync(async transaction =>
        {
            counts.Add(await transaction.CountAsync(range));
            transaction.Put("counted/396", "replaced");
            transaction.Put("counted/added", "v");
            transaction.Delete("counted/395");
            transaction.Delete("counted/394");
            transaction.Delete("counted/absent");
            counts.Add(await transaction.CountAsync(range));
        });

        Assert.Equal([300, 299, 299, 298, 298, 297], counts);
    }

    [Fact]
    public async Task A_commit_after_reading_too_many_keys_is_refused_with_the_range_and_its_size()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        foreach (int[] numbers in Enumerable.Range(0, 5000).Chunk(125))
            await store.TransactAsync(Transactions.Transaction.Always([.. numbers.Select(n => Transactions.Operation.Put($"huge/{n}", ""))]));

        InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(async () =>
            await store.TransactAsync(async transaction => transaction.Put("sum", $"{await transaction.CountAsync(KeyRange.Prefix("huge/"))}")));

        Assert.Equal(RequestError.TooManyOperations, refused.Error);
        Assert.Matches("5000 keys in ranges .*huge/", refused.Message);
    }
}
