using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Order, bounds and counts of ranges, by a read of their own and inside a transaction that writes.</summary>
public sealed class RangeOptionsTests
{
    private static readonly KeyRange _read = KeyRange.Between("a", "x");

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    // a was made third and put last, b first, c second; revisions 2 to 6.
    private static async Task<OneMember> OpenAsync()
    {
        OneMember member = await OneMember.OpenAsync();
        foreach ((string key, string value) in new[] { ("b", "2"), ("c", "9"), ("a", "5"), ("c", "1"), ("a", "7") })
            await member.Store.PutAsync(key, value, cancellationToken: Cancel);
        return member;
    }

    [Theory]
    [InlineData(SortBy.Key, false, 0, "abc")]
    [InlineData(SortBy.Key, true, 0, "cba")]
    [InlineData(SortBy.Version, false, 2, "ba")]
    [InlineData(SortBy.CreateRevision, false, 1, "b")]
    [InlineData(SortBy.CreateRevision, true, 0, "acb")]
    [InlineData(SortBy.ModRevision, true, 2, "ac")]
    [InlineData(SortBy.Value, false, 0, "cba")]
    public async Task A_range_is_sorted_in_the_requested_order(SortBy by, bool descending, int limit, string expected)
    {
        await using OneMember member = await OpenAsync();
        RangeOptions options = new() { SortBy = by, Descending = descending, Limit = limit };

        foreach (RangeResult found in await BothAsync(member.Store, options))
        {
            Assert.Equal(expected, string.Concat(found.Items.Select(pair => pair.KeyText)));
            Assert.Equal((3, expected.Length < 3), (found.Count, found.More));
        }
    }

    [Fact]
    public async Task Revision_bounds_filter_keys_and_CountOnly_returns_no_items()
    {
        await using OneMember member = await OpenAsync();

        foreach (RangeResult found in await BothAsync(member.Store, new RangeOptions { ModRevisionMin = 5, CreateRevisionMax = 3 }))
            Assert.Equal("c", Assert.Single(found.Items).KeyText);
        foreach (RangeResult counted in await BothAsync(member.Store, new RangeOptions { CountOnly = true }))
            Assert.Equal((3, 0), (counted.Count, counted.Items.Count));
    }

    [Fact]
    public async Task A_paged_enumeration_applies_revision_bounds_and_rejects_descending_order()
    {
        await using OneMember member = await OpenAsync();
        List<string> keys = [];
        RangeOptions bounded = new() { PageSize = 1, Limit = 1, CreateRevisionMin = 3 };

        await foreach (KeyValue pair in member.Store.EnumerateAsync(KeyRange.All, bounded, Cancel))
            keys.Add(pair.KeyText);
        IAsyncEnumerable<KeyValue> sorted = member.Store.EnumerateAsync(KeyRange.All, new RangeOptions { Descending = true }, Cancel);

        Assert.Equal(["a"], keys);
        InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(
            async () => await sorted.GetAsyncEnumerator(Cancel).MoveNextAsync());
        Assert.Equal(RequestError.Contradiction, refused.Error);
    }

    private static async Task<RangeResult[]> BothAsync(KeyValueStore store, RangeOptions options)
    {
        RangeResult read = await store.RangeAsync(_read, options, Cancel);
        Transaction transaction = Transaction.Always(Operation.Range(_read, options), Operation.Put("x", ""));
        return [read, (RangeResult)(await store.TransactAsync(transaction, Cancel)).Results[0]];
    }
}
