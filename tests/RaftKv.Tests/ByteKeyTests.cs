using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Keys as bytes in every form that a program has them in.</summary>
public sealed class ByteKeyTests
{
    [Fact]
    public async Task Keys_can_be_UTF8_literals_arrays_or_memory_wherever_strings_are_accepted()
    {
        await using OneMember one = await OneMember.OpenAsync();
        KeyValueStore store = one.Store;
        byte[] array = [.. "a"u8];
        ReadOnlyMemory<byte> memory = array;

        await store.PutAsync("a"u8, "1"u8);
        await store.PutAsync("b", array);
        TransactionResult result = await store.TransactAsync(Transaction
            .When(Compare.Version("a"u8).Equal(1), Compare.Version(array).Equal(1), Compare.Version(memory).Equal(1),
                Compare.CreateRevision("none"u8).Equal(0), Compare.ModRevision(array).Greater(0), Compare.Lease(memory).Equal(0),
                Compare.Value("a"u8).Equal("1"))
            .Then(Operation.Put("c"u8, "3"u8), Operation.Put("d", array), Operation.Get("c"u8), Operation.Get(array), Operation.Get(memory),
                Operation.Delete("e"u8), Operation.Delete(array)));

        Assert.True(result.Succeeded);
        Assert.Equal("3", (await store.GetAsync("c"u8))?.ValueText);
        Assert.Equal(1, (await store.DeleteAsync("c"u8)).Deleted);
        Assert.Equal(0, (await store.DeleteAsync(array)).Deleted);
        Assert.Equal(0, (await store.DeleteAsync(memory)).Deleted);
        Assert.Equal(1, await store.CountAsync(KeyRange.Prefix("b"u8)));
        Assert.Equal(1, await store.CountAsync(KeyRange.Between("b"u8, "c"u8)));
        Assert.Equal(KeyRange.Single("b").ToString(), KeyRange.Single("b"u8).ToString());
        Assert.Equal(KeyRange.From("b").ToString(), KeyRange.From("b"u8).ToString());
    }
}
