using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>Counts the pages that a call reads from a store that is larger than its cache.</summary>
public sealed class LargeStoreCostTests
{
    private const int Keys = 5000;
    private const int KeysPerTransaction = 100;

    [Theory]
    [InlineData(20, false)]
    [InlineData(1, false)]
    [InlineData(20, true, Traits = ["Category", "Long"])]
    public async Task A_descending_range_with_a_limit_reads_few_pages_alone_and_in_transactions(int limit, bool hasFilter)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { Storage = disk.Root, CacheBytes = 1 << 20, RequestTimeout = OneMember.RequestTime });
        await store.WaitForLeaderAsync();
        await store.Members.ActivateFormatAsync();
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(KeysPerTransaction))
            await store.TransactAsync(Transaction.Always([.. keys.Select(key => Operation.Put($"k/{key:D5}", new string('v', 600)))]));
        KeyRange range = KeyRange.Prefix("k/");
        RangeOptions options = new() { Descending = true, Limit = limit, KeysOnly = limit == 1, ModRevisionMin = hasFilter ? 1 : 0 };

        long readsBefore = disk.Reads;
        RangeResult alone = await store.RangeAsync(range, options);
        TransactionResult reading = await store.TransactAsync(Transaction.Always(Operation.Range(range, options)));
        TransactionResult writing = await store.TransactAsync(Transaction.Always(Operation.Put("other", "1"), Operation.Range(range, options)));

        Assert.All([alone, (RangeResult)reading.Results[0], (RangeResult)writing.Results[1]], result =>
        {
            Assert.Equal((limit, Keys, true), (result.Items.Count, result.Count, result.More));
            Assert.Equal("k/04999"u8, result.Items[0].Key.Span);
        });
        // One scan reads more than 600 pages. The margin is for maintenance in the background.
        Assert.InRange(disk.Reads - readsBefore, 0, 300);
    }
}
