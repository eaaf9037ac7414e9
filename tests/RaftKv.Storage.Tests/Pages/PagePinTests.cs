using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Tests.Local;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Every span that the public API hands out stays intact for as long as it is documented to.</summary>
public sealed class PagePinTests
{
    private const int Keys = 300;

    // In the cell, in fragments, and in a run of pages.
    private static readonly int[] ValueLengths = [20, 200, 3000, 0, 40_000];

    [Fact]
    public void A_value_survives_reading_its_revision_while_another_reader_evicts_its_page()
    {
        const int Count = 15_000;
        using MvccStore store = Open(Count, static (key, round) => LocalWorld.Value(key + round, 200));
        using MvccReadTransaction view = store.BeginRead(), other = store.BeginRead();
        MvccCursor cursor = view.Cursor();
        Assert.True(cursor.SeekAtLeast(Key(1)));

        ReadOnlySpan<byte> value = cursor.Value;
        for (int pass = 0; pass < 3; pass++)
        {
            for (int key = 100; key < Count; key += 5)
                Assert.NotNull(other.Get(Key(key)));
            Assert.Equal(2, cursor.ModRevision);
        }

        Assert.Equal(LocalWorld.Value(1, 200), value);
    }

    [Fact]
    public void The_poisoning_mode_overwrites_a_page_when_its_pin_ends()
    {
        using MvccStore store = OpenPoisoning();
        using MvccReadTransaction view = store.BeginRead();
        MvccCursor cursor = view.Cursor();
        cursor.SeekAtLeast(Key(1));
        ReadOnlySpan<byte> value = cursor.Value;

        cursor.SeekLast();

        Assert.Equal(ValueLengths[1], value.Count(PoisoningPageCopies.Poison));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_spans_of_a_cursor_survive_reading_all_its_properties(bool isForward)
    {
        using MvccStore store = OpenPoisoning();
        using MvccReadTransaction view = store.BeginRead();
        MvccCursor cursor = view.Cursor();
        for (int i = 0; i < Keys; i++)
        {
            Assert.True(isForward ? (i == 0 ? cursor.SeekFirst() : cursor.MoveNext()) : (i == 0 ? cursor.SeekLast() : cursor.MovePrevious()));
            int number = isForward ? i : Keys - 1 - i;
            int round = number % 3 == 0 ? 1 : 0;
            ReadOnlySpan<byte> key = cursor.Key, value = cursor.Value;

            Assert.Equal((2, 2 + round, 1 + round, 0), (cursor.CreateRevision, cursor.ModRevision, cursor.Version, cursor.Lease));
            Assert.True(key.SequenceEqual(cursor.Key) && value.SequenceEqual(cursor.Value));
            Assert.True(key.SequenceEqual(Key(number)) && value.SequenceEqual(Value(number, round)));
        }

        view.Dispose();
        Assert.Throws<ObjectDisposedException>(() => cursor.ModRevision);
    }

    [Fact]
    public void A_value_can_be_the_argument_of_the_next_call_of_its_transaction()
    {
        using MvccStore store = Open(Keys, static (key, _) => Key(Keys - key));
        store.TreeStore.PoisonUnpinnedPages();
        using MvccReadTransaction view = store.BeginRead();
        MvccCursor cursor = view.Cursor();
        cursor.SeekAtLeast(Key(1));

        Assert.Equal(Key(Keys - 1), view.Get(cursor.Value)?.Key.ToArray());
        Assert.True(view.TryGetValue(cursor.Value, new byte[16], out _));
        Assert.True(cursor.SeekAtLeast(cursor.Value) && cursor.SeekAtMost(cursor.Value));
        Assert.Equal(Key(1), cursor.Key);
    }

    [Fact]
    public void Visitors_receive_intact_keys_and_values()
    {
        using MvccStore store = OpenPoisoning();
        using MvccReadTransaction view = store.BeginRead();
        Action<VersionVisitor>[] reads =
        [
            visit => view.ReadVersions(visit), view.ReadVersionsUnsorted, visit => view.ReadVersions(visit, 1 << 20),
            visit => view.ReadVersionsFrom(2, 0, long.MaxValue, visit),
        ];
        List<(int Key, long Revision)> changes = [];
        view.VisitChanges(2, (revision, kind, key) =>
        {
            changes.Add((int.Parse(key, provider: null), revision));
            return kind == ChangeKind.Put;
        });
        Assert.Equal(Keys + Keys / 3, changes.Count);

        foreach (Action<VersionVisitor> read in reads)
        {
            HashSet<(int Key, long Revision)> seen = [];
            read((in StoredVersion version) =>
            {
                int key = int.Parse(version.Key, provider: null);
                Assert.True(version.Value.SequenceEqual(Value(key, (int)version.Version - 1)));
                seen.Add((key, version.Revision));
            });
            Assert.Equal(changes.Order(), seen.Order());
        }
    }

    [Fact]
    public void The_spans_of_a_plain_cursor_survive_reading_them_again()
    {
        using BTreeStore store = BTreeStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root);
        store.TreeStore.PoisonUnpinnedPages();
        using (BTreeWriteTransaction batch = store.BeginWrite())
        {
            for (int key = 0; key < Keys; key++)
                batch.Put(Key(key), Value(key, 0));
            batch.Commit();
        }
        using BTreeReadTransaction view = store.BeginRead();
        BTreeCursor cursor = view.Cursor();
        for (int i = 0; i < Keys; i++)
        {
            Assert.True(i == 0 ? cursor.SeekFirst() : cursor.MoveNext());
            if (i % 2 == 0)
                Assert.True(view.TryGet(cursor.Key, [], out _));
            ReadOnlySpan<byte> value = cursor.Value, key = cursor.Key;

            Assert.True(key.SequenceEqual(cursor.Key) && value.SequenceEqual(cursor.Value));
            Assert.True(key.SequenceEqual(Key(i)) && value.SequenceEqual(Value(i, 0)));
        }
    }

    private static byte[] Key(int number) => Encoding.UTF8.GetBytes($"{number:d6}");

    private static byte[] Value(int key, int round) => LocalWorld.Value(2 * key + round, ValueLengths[key % ValueLengths.Length]);

    private static MvccStore OpenPoisoning()
    {
        MvccStore store = Open(Keys, Value);
        store.TreeStore.PoisonUnpinnedPages();
        return store;
    }

    // The second round overwrites every third key, which buffers the new version if it is small.
    private static MvccStore Open(int keys, Func<int, int, byte[]> getValue)
    {
        MvccOptions options = new() { CacheBytes = 1 << 20, SettledBytesMax = 0 };
        MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, options);
        for (int round = 0; round < 2; round++)
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                batch.RaiseFormat(MvccStore.NewestFormat);
                batch.BeginCommand();
                for (int key = 0; key < keys; key += 1 + 2 * round)
                    batch.Put(Key(key), getValue(key, round));
                batch.Commit(store.Applied);
            }
            store.Checkpoint();
        }
        Assert.NotEqual(0, BufferedVersionLookup.EstimateBufferedKeyCount(store.TreeStore.CurrentState.Trees));
        return store;
    }
}
