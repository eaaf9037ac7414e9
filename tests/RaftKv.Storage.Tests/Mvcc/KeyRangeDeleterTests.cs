using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that deleting a range leaf by leaf has the same result as deleting its keys one by one.</summary>
public class KeyRangeDeleterTests(ITestOutputHelper output)
{
    private static readonly byte[] All = [0];

    [Long]
    [Fact]
    public void Deleting_a_range_leaves_the_same_entries_as_deleting_its_keys_one_by_one()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.Rounds(12); seed++)
        {
            try
            {
                Run(seed);
            }
            catch (Exception exception)
            {
                throw new InvalidOperationException($"seed {seed}", exception);
            }
        }
    }

    // From the second round on, the history has an older tombstone between every two new tombstones.
    [Theory]
    [InlineData(1)]
    [InlineData(3, Traits = ["Category", "Long"])]
    public void Deleting_a_range_needs_far_fewer_descents_than_keys(int rounds)
    {
        const int keys = 20_000;
        using MvccStore store = Open(new SplittableRandom(1), 4096);
        for (int round = 0; round < rounds; round++)
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            for (int key = 0; key < keys; key++)
                batch.Put(Encoding.ASCII.GetBytes($"key{key * 7919L % keys:D13}"), new byte[32]);
            Assert.Equal(keys, batch.Range(new RangeQuery { Key = All, RangeEnd = All, CountOnly = true }).Count);
            long before = store.TreeStore.Writer.Path.DescentCount;
            Assert.Equal(keys, batch.DeleteRange(All, All));
            double each = (store.TreeStore.Writer.Path.DescentCount - before) / (double)keys;
            output.WriteLine($"{each:F3} leaves looked for, for each key");
            Assert.InRange(each, 0, round == 0 ? 0.05 : 0.15);
            batch.Commit(default);
        }
        Assert.Empty(store.Check().Defects);
    }

    private static void Run(ulong seed)
    {
        var random = new SplittableRandom(seed);
        int pageSizeBytes = 1024 << random.Next(3);
        int keySpace = 50 + random.Next(1500);
        int prefixBytes = random.Next(3) * random.Next(200);
        using MvccStore together = Open(random.Fork("together"), pageSizeBytes);
        using MvccStore each = Open(random.Fork("each"), pageSizeBytes);
        for (int round = 0; round < 8; round++)
        {
            List<(byte[] Key, byte[] Value, long Lease)> puts = Enumerable.Range(0, random.Next(keySpace))
                .Select(_ => Put(random, keySpace, prefixBytes, pageSizeBytes, hasLongKeys: seed % 2 == 0)).ToList();
            (byte[] from, byte[] to) = (Key(random.Next(keySpace), prefixBytes, 0), Key(random.Next(keySpace), prefixBytes, 0));
            if (random.Chance(0.3))
                (from, to) = (All, All);
            long count = Change(together, puts, batch => batch.DeleteRange(from, to));
            Assert.Equal(count, Change(each, puts, batch => batch.Range(new RangeQuery { Key = from, RangeEnd = to }).Items
                .Sum(found => batch.DeleteRange(found.Key))));
            for (int tree = 0; tree < 5; tree++)
                Assert.Equal(Entries(each, tree), Entries(together, tree));
            Assert.Empty(together.Check().Defects);
            if (random.Chance(0.3))
                together.Checkpoint();
        }
    }

    private static (byte[] Key, byte[] Value, long Lease) Put(
        SplittableRandom random, int keySpace, int prefixBytes, int pageSizeBytes, bool hasLongKeys)
    {
        // Some keys are long only in their history encoding, and some values use overflow runs.
        int longer = hasLongKeys && random.Chance(0.01) ? random.Next(pageSizeBytes / 4) : 0;
        int valueBytes = random.Chance(0.02) ? random.Next(2 * pageSizeBytes) : random.Next(60);
        return (Key(random.Next(keySpace), prefixBytes, longer), new byte[valueBytes], random.Chance(0.1) ? 1 + random.Next(3) : 0);
    }

    private static byte[] Key(int number, int prefixBytes, int longer)
        => [.. new byte[prefixBytes], (byte)(1 + number % 5), .. Encoding.ASCII.GetBytes(number.ToString("X", null)), .. new byte[longer]];

    private static MvccStore Open(SplittableRandom random, int pageSizeBytes)
    {
        MvccStore store = MvccStore.Open(new SimulatedDisk(random).Root, new MvccOptions { PageSizeBytes = pageSizeBytes, CacheBytes = 2 << 20 });
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        batch.Commit(default);
        return store;
    }

    private static long Change(MvccStore store, List<(byte[] Key, byte[] Value, long Lease)> puts, Func<MvccWriteTransaction, long> delete)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        foreach ((byte[] key, byte[] value, long lease) in puts)
            batch.Put(key, value, lease);
        batch.BeginCommand();
        long count = delete(batch);
        batch.Commit(default);
        return count;
    }

    // Returns a tree's stored entries, without the page numbers of overflow runs.
    private static List<string> Entries(MvccStore store, int tree)
    {
        List<string> entries = [];
        PageReader reader = store.TreeStore.BeginRead(out CommittedTreeState state);
        reader.Pin();
        var cursor = new TreeCursor(reader, state.Trees[tree].Root);
        for (bool any = cursor.SeekFirst(); any; any = cursor.MoveNext())
        {
            ReadOnlySpan<byte> value = cursor.Value;
            string stored = Convert.ToHexString(cursor.IsValueOverflow ? value[..^OverflowReference.SizeBytes] : value);
            entries.Add($"{Convert.ToHexString(cursor.CopyKey())} {cursor.IsValueOverflow} {stored}");
        }
        store.TreeStore.EndRead(reader);
        Assert.Equal(state.Trees[tree].EntryCount, entries.Count);
        return entries;
    }
}
