using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>What <see cref="IKeyValueStore"/> says of keys holds wherever the store is.</summary>
public sealed class KeyTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_put_is_read_back_with_its_revisions_version_and_previous_value(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        PutResult first = await store.PutAsync("put/a", "1");
        PutResult second = await store.PutAsync("put/a", "2", new PutOptions { ReturnPrevious = true });

        Assert.Equal(first.Revision + 1, second.Revision);
        Assert.Null(first.Previous);
        Assert.Equal("1", second.Previous!.ValueText);
        KeyValue pair = (await store.GetAsync("put/a"))!;
        Assert.Equal(
            ("put/a", "2", first.Revision, second.Revision, 2L, 0L),
            (pair.KeyText, pair.ValueText, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease));
        Assert.Equal("1", (await store.GetAsync("put/a", new ReadOptions { Revision = first.Revision }))!.ValueText);
        Assert.Equal("2", (await store.GetAsync("put/a", new ReadOptions { Serializable = true }))!.ValueText);
        Assert.Null(await store.GetAsync("put/b"));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Concurrent_reads_return_the_last_written_value_of_each_key(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(async caller =>
        {
            string key = $"together/{caller}";
            for (int i = 0; i < 5; i++)
            {
                long revision = (await store.PutAsync(key, $"{caller}.{i}")).Revision;
                Assert.Equal($"{caller}.{i}", (await store.GetAsync(key))!.ValueText);
                Assert.Null(await store.GetAsync($"{key}/none"));
                RangeResult counted = await store.RangeAsync(KeyRange.Single(key), new RangeOptions { CountOnly = true });
                Assert.Equal((0, 1L, true), (counted.Items.Count, counted.Count, counted.Revision >= revision));
            }
        }));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_put_keeps_the_value_or_the_lease_of_a_key_that_exists(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long lease = (await store.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await store.PutAsync("keep/a", "1", new PutOptions { Lease = lease });
        await store.PutAsync("keep/a", "2", new PutOptions { KeepsLease = true });
        await store.PutAsync("keep/a", "", new PutOptions { KeepsValue = true, Lease = lease });

        KeyValue pair = (await store.GetAsync("keep/a"))!;
        Assert.Equal(("2", lease), (pair.ValueText, pair.Lease));
        RaftKvException absent = await Assert.ThrowsAsync<RaftKvException>(
            async () => await store.PutAsync("keep/b", "", new PutOptions { KeepsValue = true }));
        Assert.Equal((RaftKvError.KeyNotFound, WriteOutcome.NotApplied), (absent.Error, absent.Outcome));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_range_read_supports_bounds_sorting_limits_and_counts(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange all = KeyRange.Prefix("range/");
        await store.PutAsync("range/a", "3");
        await store.PutAsync("range/b", "1");
        await store.PutAsync("range/c", "2");
        long second = (await store.GetAsync("range/b"))!.ModRevision;

        Assert.Equal("a b c", await ListAsync(all, null));
        Assert.Equal("b c a", await ListAsync(all, new RangeOptions { SortBy = SortBy.Value }));
        Assert.Equal("c b a", await ListAsync(all, new RangeOptions { SortBy = SortBy.CreateRevision, Descending = true }));
        Assert.Equal("c b a", await ListAsync(all, new RangeOptions { Descending = true }));
        Assert.Equal("b c", await ListAsync(all, new RangeOptions { ModRevisionMin = second }));
        Assert.Equal("a b", await ListAsync(all, new RangeOptions { CreateRevisionMax = second }));
        Assert.Equal("b c", await ListAsync(KeyRange.Between("range/b", "range/d"), null));
        Assert.Equal("", await ListAsync(KeyRange.Between("range/b", "range/a"), null));
        Assert.Equal("", await ListAsync(KeyRange.Between("range/b"u8.ToArray(), new byte[1]), null));
        Assert.Equal("", await ListAsync(KeyRange.Between("range/b"u8.ToArray(), Array.Empty<byte>()), null));

        RangeResult limited = await store.RangeAsync(all, new RangeOptions { Limit = 2, KeysOnly = true });
        Assert.Equal((2, 3L, true), (limited.Items.Count, limited.Count, limited.More));
        Assert.True(limited.Items[0].Value.IsEmpty);
        RangeResult counted = await store.RangeAsync(all, new RangeOptions { CountOnly = true });
        Assert.Equal((0, 3L, false), (counted.Items.Count, counted.Count, counted.More));
        Assert.Equal(3, await store.CountAsync(all));

        async Task<string> ListAsync(KeyRange range, RangeOptions? options) =>
            string.Join(' ', (await store.RangeAsync(range, options)).Items.Select(pair => pair.KeyText[^1..]));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_paged_enumeration_reads_one_revision_despite_concurrent_writes(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        for (int i = 0; i < 10; i++)
            await store.PutAsync($"pages/{i}", "old");

        List<string> seen = [];
        await foreach (KeyValue pair in store.EnumerateAsync(KeyRange.Prefix("pages/"), new RangeOptions { PageSize = 3, Limit = 8 }))
        {
            seen.Add($"{pair.KeyText}={pair.ValueText}");
            await store.PutAsync($"pages/{9 - seen.Count}", "new");
        }

        Assert.Equal(Enumerable.Range(0, 8).Select(i => $"pages/{i}=old"), seen);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_delete_returns_the_deleted_keys_and_creates_no_revision_if_none_match(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("delete/a", "1");
        long before = (await store.PutAsync("delete/b", "2")).Revision;

        DeleteResult deleted = await store.DeleteAsync(KeyRange.Prefix("delete/"), new DeleteOptions { ReturnPrevious = true });
        Assert.Equal((before + 1, 2L, "1 2"), (deleted.Revision, deleted.Deleted, string.Join(' ', deleted.Previous.Select(pair => pair.ValueText))));
        DeleteResult again = await store.DeleteAsync(KeyRange.Prefix("delete/"));
        Assert.Equal((before + 1, 0L), (again.Revision, again.Deleted));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Each_result_of_a_transaction_has_the_revision_after_its_operation(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long before = (await store.PutAsync("txn/a", "1")).Revision;

        TransactionResult done = await store.TransactAsync(Transaction
            .When(Compare.Value("txn/a").Equal("1"), Compare.Version("txn/b").Equal(0), Compare.ModRevision("txn/a").Less(before + 1))
            .Then(
                Operation.Get("txn/a"),
                Operation.Delete("txn/none"),
                Operation.Nested(Transaction
                    .When(Compare.Lease("txn/a").NotEqual(0)).Then(Operation.Put("txn/c", "no")).Else(Operation.Get("txn/a"))),
                Operation.Nested(Transaction.Always(Operation.Put("txn/b", "2"))),
                Operation.Range(KeyRange.Prefix("txn/"), new RangeOptions { CountOnly = true })));

        Assert.True(done.Succeeded);
        Assert.Equal(before + 1, done.Revision);
        Assert.Equal([before, before, before, before + 1, before + 1], done.Results.Select(result => result.Revision));
        Assert.False(((TransactionResult)done.Results[2]).Succeeded);
        Assert.Equal(2, ((RangeResult)done.Results[4]).Count);

        // The value of a key that is not there compares with nothing.
        TransactionResult read = await store.TransactAsync(Transaction.When(Compare.Value("txn/none").NotEqual("x")));
        Assert.Equal((false, 0, before + 1), (read.Succeeded, read.Results.Count, read.Revision));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_invalid_request_is_rejected_with_its_specific_error(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        Operation put = Operation.Put("wrong/a", "1");
        await RefuseAsync(RequestError.KeyEmpty, async () => await store.PutAsync("", "x"));
        await RefuseAsync(RequestError.KeyEmpty, async () => await store.GetAsync(""));
        await RefuseAsync(RequestError.LimitOutOfRange, async () => await store.RangeAsync(KeyRange.All, new RangeOptions { Limit = -1 }));
        await RefuseAsync(RequestError.DuplicateKey, async () => await store.TransactAsync(Transaction.Always(put, put)));
        await RefuseAsync(
            RequestError.TooManyOperations,
            async () => await store.TransactAsync(Transaction.Always([.. Enumerable.Range(0, 1000).Select(i => Operation.Put($"wrong/{i}", ""))])));
        await RefuseAsync(RequestError.Contradiction, async () => await store.PutAsync("wrong/a", "1", new PutOptions { KeepsValue = true }));
        await RefuseAsync(RequestError.RequestTooLarge, async () => await store.PutAsync("wrong/a"u8.ToArray(), new byte[1_900_000]));
        await RefuseAsync(RequestError.TimeToLiveOutOfRange, async () => await store.Leases.GrantAsync(TimeSpan.Zero));
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("wrong/")));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_read_of_a_compacted_or_future_revision_reports_the_available_revision(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long old = (await store.PutAsync("past/a", "1")).Revision;
        long kept = (await store.PutAsync("past/a", "2")).Revision;
        await store.CompactAsync(kept);

        CompactedException gone = await Assert.ThrowsAsync<CompactedException>(
            async () => await store.GetAsync("past/a", new ReadOptions { Revision = old }));
        Assert.Equal((old, kept), (gone.RequestedRevision, gone.CompactedRevision));
        await store.CompactAsync(kept);
        await store.CompactAsync(old);
        Assert.Equal("2", (await store.GetAsync("past/a", new ReadOptions { Revision = kept }))!.ValueText);
        FutureRevisionException early = await Assert.ThrowsAsync<FutureRevisionException>(
            async () => await store.GetAsync("past/a", new ReadOptions { Revision = kept + 1000 }));
        Assert.Equal((kept + 1000, kept), (early.RequestedRevision, early.CurrentRevision));
    }

    private static async Task RefuseAsync(RequestError error, Func<Task> call) =>
        Assert.Equal(error, (await Assert.ThrowsAsync<InvalidRequestException>(call)).Error);
}
