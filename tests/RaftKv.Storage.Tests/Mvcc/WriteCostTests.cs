using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Measures the bytes that an overwrite writes. Runs are deterministic, so any increase is detected.</summary>
public class WriteCostTests(ITestOutputHelper output)
{
    private const int Keys = 3000;
    private const int Puts = 16_000;
    private const int RevisionsKept = 5000;

    [Theory]
    [InlineData(2, 1.9, Traits = ["Category", "Long"])]
    [InlineData(3, 0.11)]
    [InlineData(4, 0.11)]
    public void An_overwrite_in_a_store_that_fits_in_memory_writes_few_pages(int format, double pagesMax)
        => ExpectPages(format, Keys, pagesMax);

    [Long]
    [Theory]
    [InlineData(3, 1.5)]
    [InlineData(4, 0.5)]
    public void With_waiting_versions_an_overwrite_in_a_large_store_writes_half_a_page(int format, double pagesMax)
        => ExpectPages(format, 10 * Keys, pagesMax);

    // Only key names move between trees then. The versions keep waiting.
    [Long]
    [Fact]
    public void An_overwrite_stays_cheap_when_the_waiting_keys_overflow_their_first_tree()
        => ExpectPages(format: 4, 10 * Keys, pagesMax: 0.45, lateKeysMax: Keys / 3);

    // As in a member, which finishes each compaction while it waits for the next batch.
    [Theory]
    [InlineData(2000)]
    [InlineData(Keys)]
    public void Maintenance_between_batches_does_not_increase_the_bytes_written(int keys) =>
        ExpectPages(format: 4, keys, pagesMax: 0.11, idles: true);

    [Theory]
    [InlineData(3000)]
    [InlineData(8192)]
    [InlineData(65_535)]
    [InlineData(65_537)]
    [InlineData(1_000_000)]
    public void A_large_value_is_written_as_whole_pages(int valueBytes)
    {
        var random = new SplittableRandom(1);
        var disk = new SimulatedDisk(random);
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions());
        byte[] value = new byte[valueBytes];
        random.NextBytes(value);
        long before = disk.BytesWritten;
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.Put("k"u8, value);
            batch.Commit(store.Applied);
        }
        Assert.Equal((valueBytes + 4095) / 4096 * 4096, disk.BytesWritten - before);
        Assert.True(store.TryGet("k"u8, out KeyValueEntry found));
        Assert.True(found.Value.Span.SequenceEqual(value));
    }

    private void ExpectPages(int format, int keys, double pagesMax, long? lateKeysMax = null, bool idles = false)
    {
        double pages = PagesPerPut(format, keys, lateKeysMax, idles);
        output.WriteLine($"{pages:F3} pages for each put");
        Assert.InRange(pages, 0, pagesMax);
    }

    private static double PagesPerPut(int format, int keys, long? lateKeysMax, bool idles)
    {
        var options = new MvccOptions { CacheBytes = 4 << 20, CheckpointBytes = 4 << 20 };
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var random = new SplittableRandom(2);
        using MvccStore store = MvccStore.Open(disk.Root, options);
        store.BufferedVersionWriter.RecentKeysMax = lateKeysMax ?? store.BufferedVersionWriter.RecentKeysMax;
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.RaiseFormat(format);
            batch.Commit(default);
        }
        for (int key = 0; key < keys; key += 100)
            Put(store, Enumerable.Range(key, 100));
        Overwrite(store, random, keys, Puts / 4 + keys / 2, idles);
        long before = disk.BytesWritten;
        Overwrite(store, random, keys, Puts, idles);
        return (disk.BytesWritten - before) / (double)options.PageSizeBytes / Puts;
    }

    private static void Overwrite(MvccStore store, SplittableRandom random, int keys, int puts, bool idles)
    {
        for (int at = 0; at < puts; at += 100)
        {
            Put(store, Enumerable.Range(0, 100).Select(_ => random.Next(keys)));
            bool hasMore = store.Tidy(100);
            while (idles && hasMore)
                hasMore = store.Tidy();
            if (store.CheckpointDue)
                store.Checkpoint();
        }
    }

    private static void Put(MvccStore store, IEnumerable<int> keys)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        foreach (int key in keys)
        {
            batch.BeginCommand();
            batch.Put(System.Text.Encoding.ASCII.GetBytes($"key{key:D13}"), new byte[256]);
        }
        batch.Compact(batch.Revision - RevisionsKept);
        batch.Commit(default);
    }
}
