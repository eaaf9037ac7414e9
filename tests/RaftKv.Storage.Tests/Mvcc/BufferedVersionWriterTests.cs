using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that no result depends on whether a key's newest version is in its leaf or is waiting.</summary>
/// <remarks>RAFTKV_ROUNDS multiplies the number of seeds; default 1.</remarks>
public class BufferedVersionWriterTests
{
    private static readonly MvccOptions Waiting = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, SettledBytesMax = 0 };
    private static readonly MvccOptions AtOnce = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, SettledBytesMax = long.MaxValue };

    [Fact]
    public void Stores_with_different_waiting_versions_have_equal_reads_and_digests()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(10); seed++)
        {
            using MvccStore one = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, Waiting);
            using MvccStore other = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, AtOnce);
            one.BufferedVersionWriter.RecentKeysMax = (long)seed * 3;
            var ones = new MvccScenario(new SplittableRandom(seed), 150, 100) { RaisesFormatAt = 0 };
            var others = new MvccScenario(new SplittableRandom(seed), 150, 100) { RaisesFormatAt = 0 };
            long waited = 0;
            for (int step = 0; step < 80; step++)
            {
                ones.Batch(one);
                others.Batch(other);
                if (step % 5 == 4)
                    one.Checkpoint();
                one.MergeBufferedVersionsStep(5);
                waited += BufferedVersionLookup.EstimateBufferedKeyCount(one.TreeStore.CurrentState.Trees);
                Assert.Equal(0, BufferedVersionLookup.EstimateBufferedKeyCount(other.TreeStore.CurrentState.Trees));
                if (step % 10 == 9)
                    Assert.Equal(Seen(other), Seen(one));
            }
            Assert.True(waited > 0);
            Assert.Empty(one.Check().Defects);
        }
    }

    [Fact]
    public void All_waiting_versions_are_merged_once_the_leaves_fit_in_memory()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        string before;
        using (MvccStore store = MvccStore.Open(disk.Root, Waiting))
        {
            Put(store, 0);
            store.Checkpoint();
            Put(store, 1);
            before = Seen(store);
            Assert.Equal(400, BufferedVersionLookup.EstimateBufferedKeyCount(store.TreeStore.CurrentState.Trees));
            store.Checkpoint();
        }
        using (MvccStore store = MvccStore.Open(disk.Root, AtOnce))
        {
            Assert.Equal(before, Seen(store));
            while (store.Tidy())
            {
            }
            Assert.Equal(
                (0, 0),
                (BufferedVersionLookup.EstimateBufferedKeyCount(store.TreeStore.CurrentState.Trees),
                    store.TreeStore.CurrentState.Trees[MvccTreeId.BufferedVersions].EntryCount));
            Assert.Equal(before, Seen(store));
            store.Checkpoint();
            Assert.Empty(store.Check().Defects);
        }
    }

    private static void Put(MvccStore store, byte value)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        for (int key = 0; key < 400; key++)
            batch.Put([(byte)(key >> 8), (byte)key], [value, (byte)key]);
        batch.Commit(store.Applied);
    }

    // Returns the results of every kind of current read, and the digests that members compare.
    private static string Seen(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        List<string> seen = [];
        byte[] from = [];
        do
        {
            seen.Add(Convert.ToHexString(view.HashSlice(from, 3000, out from)));
        }
        while (from.Length > 0);
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        MvccCursor cursor = view.Cursor();
        for (bool found = cursor.SeekLast(); found; found = cursor.MovePrevious())
        {
            Assert.True(store.TryGet(cursor.Key, out KeyValueEntry entry));
            Assert.Equal(entry.Value.ToArray(), cursor.Value.ToArray());
            Assert.Equal((entry.ModRevision, entry.Version, entry.Lease), (cursor.ModRevision, cursor.Version, cursor.Lease));
            seen.Add($"{Convert.ToHexString(cursor.Key)} {cursor.CreateRevision} {cursor.ModRevision} {Convert.ToHexString(cursor.Value)}");
        }
        return $"{hash} {string.Join('\n', seen)}";
    }
}
