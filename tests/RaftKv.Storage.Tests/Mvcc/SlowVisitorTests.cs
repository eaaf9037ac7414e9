using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>A caller that reads all versions, for a snapshot or a backup, may pause on any version indefinitely.</summary>
public sealed class SlowVisitorTests
{
    private const int Keys = 4000;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_paused_visitor_does_not_block_writes_of_several_times_the_cache_size(bool isSorted)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { CacheBytes = 1 << 20 });
        PutAll(store, filling: 1);
        using MvccReadTransaction view = store.BeginRead();
        HashSet<int> seen = [];

        void Visit(in StoredVersion version)
        {
            if (seen.Count % 2000 == 0)
                PutAll(store, filling: 2);
            Assert.Equal(-1, version.Value.IndexOfAnyExcept((byte)1));
            Assert.True(seen.Add(BitConverter.ToInt32(version.Key)));
        }

        if (isSorted)
            view.ReadVersions(Visit);
        else
            view.ReadVersionsUnsorted(Visit);

        Assert.Equal(Enumerable.Range(0, Keys), seen.Order());
    }

    [Fact]
    public void A_paused_visitor_of_changes_does_not_block_writes_of_several_times_the_cache_size()
    {
        using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { CacheBytes = 1 << 20 });
        PutAll(store, filling: 1);
        using MvccReadTransaction view = store.BeginRead();
        List<int> seen = [];

        view.VisitChanges(1, (_, _, key) =>
        {
            if (seen.Count == 0)
                PutAll(store, filling: 2);
            seen.Add(BitConverter.ToInt32(key));
            return true;
        });

        Assert.Equal(Enumerable.Range(0, Keys), seen);
    }

    private static void PutAll(MvccStore store, byte filling)
    {
        byte[] value = [.. Enumerable.Repeat(filling, 500)];
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.RaiseFormat(MvccStore.NewestFormat);
            batch.BeginCommand();
            for (int key = 0; key < Keys; key++)
                batch.Put(BitConverter.GetBytes(key), value);
            batch.Commit(store.Applied);
        }
        store.Checkpoint();
    }
}
