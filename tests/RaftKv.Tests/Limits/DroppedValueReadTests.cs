using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>No read at a past revision returns a dropped value as if it were empty.</summary>
public sealed class DroppedValueReadTests
{
    private static readonly KeyRange Hot = KeyRange.Prefix("hot/");

    [Fact]
    public async Task An_optimistic_transaction_retries_if_a_value_of_its_snapshot_was_dropped()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.DropOldValuesAsync(Hot.Start);
        await member.PutAsync("hot/a", "hot/b");
        int attempts = 0;

        string? seen = await member.Store.TransactAsync(async transaction =>
        {
            await transaction.GetAsync("hot/a");
            if (++attempts == 1)
                await member.Store.PutAsync("hot/b", "new");
            return await transaction.GetAsync("hot/b");
        });

        Assert.Equal(("new", 2), (seen, attempts));
    }

    [Fact]
    public async Task Every_kind_of_read_refuses_a_dropped_value()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        RangeOptions past = await DropAsync(store);
        Transaction read = Transaction.Always(Operation.Range(Hot, past));
        using RangeReader reader = await store.OpenRangeAsync(Hot, past);

        CompactedException refused = await Assert.ThrowsAsync<CompactedException>(async () => await store.GetAsync("hot/dropped", past));
        await Assert.ThrowsAsync<CompactedException>(async () => await store.RangeAsync(Hot, past));
        await Assert.ThrowsAsync<CompactedException>(async () => await store.EnumerateAsync(Hot, past).ToListAsync());
        await Assert.ThrowsAsync<CompactedException>(async () => await store.TransactAsync(Transaction.Always(Operation.Nested(read))));
        await Assert.ThrowsAsync<CompactedException>(async () => await store.TransactAsync(read.Else(Operation.Put("k", "v"))));
        Assert.Throws<CompactedException>(() => reader.Skim(static (_, _) => { }));
        Assert.Throws<CompactedException>(() => reader.Read(1000));

        Assert.Contains("'hot/dropped'", refused.Message, StringComparison.Ordinal);
        Assert.Equal("new", (await store.GetAsync("hot/dropped", new ReadOptions { Revision = refused.CompactedRevision }))!.ValueText);
    }

    [Fact]
    public async Task A_write_transaction_that_also_reads_a_dropped_value_is_reported_as_applied()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Transaction both = Transaction.Always(Operation.Put("k", "v"), Operation.Range(Hot, await DropAsync(member.Store)));

        RaftKvException failed = await Assert.ThrowsAsync<RaftKvException>(async () => await member.Store.TransactAsync(both));

        Assert.Equal(WriteOutcome.Applied, failed.Outcome);
        Assert.NotNull(await member.Store.GetAsync("k"));
    }

    [Fact]
    public async Task Keys_counts_and_values_that_were_not_dropped_are_still_read()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        RangeOptions past = await DropAsync(store);

        Assert.Equal("", (await store.GetAsync("hot/empty", past))!.ValueText);
        Assert.Equal("", (await store.GetAsync("cold", past))!.ValueText);
        Assert.Equal(2, await store.CountAsync(Hot, past));
        Assert.Equal(2, (await store.RangeAsync(Hot, new RangeOptions { Revision = past.Revision, KeysOnly = true })).Items.Count);
    }

    private static async Task<RangeOptions> DropAsync(KeyValueStore store)
    {
        await store.DropOldValuesAsync(Hot.Start);
        await store.PutAsync("cold", "");
        await store.PutAsync("hot/empty", "");
        long revision = (await store.PutAsync("hot/dropped", "old")).Revision;
        await store.PutAsync("cold", "new");
        await store.PutAsync("hot/dropped", "new");
        return new RangeOptions { Revision = revision };
    }
}
