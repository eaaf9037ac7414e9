using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Compares over a range that spans many leaves.</summary>
public sealed class RangeCompareTests
{
    [Theory]
    [InlineData(10, false)]
    [InlineData(10, true)]
    [InlineData(20_000, false)]
    [InlineData(20_000, true)]
    public async Task A_compare_holds_only_if_it_holds_for_every_key_of_its_range(int valueBytes, bool writes)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit });
        (KeyRange keys, KeyRange none, byte[] value) = (KeyRange.Prefix("k/"), KeyRange.Prefix("none/"), Incompressible.Bytes(valueBytes));
        long revision = (await Task.WhenAll(Enumerable.Range(0, 400).Select(number => store.PutAsync($"k/{number:D3}", value).AsTask())))
            .Max(static put => put.Revision);
        await store.PutAsync("l", "outside");

        Assert.True(await HoldsAsync(Compare.Value(keys).Equal(value)));
        Assert.True(await HoldsAsync(Compare.ModRevision(keys).Less(revision + 1)));
        Assert.True(await HoldsAsync(Compare.Version(none).Equal(0)));
        Assert.False(await HoldsAsync(Compare.Value(none).NotEqual(value)));
        await store.PutAsync("k/300", "other");
        Assert.False(await HoldsAsync(Compare.Value(keys).Equal(value)));
        Assert.False(await HoldsAsync(Compare.ModRevision(keys).Less(revision + 1)));

        async Task<bool> HoldsAsync(Compare compare) =>
            (await store.TransactAsync(Transaction.When(compare).Then(writes ? Operation.Put("m", "") : Operation.Get("m")))).Succeeded;
    }
}
