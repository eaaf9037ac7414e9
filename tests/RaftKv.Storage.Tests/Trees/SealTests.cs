using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Trees;

/// <summary>
/// Branches that are copied during a checkpoint have child pointers without checksums. After any copy, split or merge, later checkpoints must still
/// find every page's checksum.
/// </summary>
public sealed class SealTests
{
    private const int PageSizeBytes = 1024;    // so that there are branches of two levels
    private const int Keys = 3000;
    private const int ValueBytes = 40;
    private const int Checkpoints = 30;
    private const int ChangesPerWriteMax = 3;

    [Theory]
    [InlineData(1UL)]
    [InlineData(2UL)]
    [InlineData(3UL)]
    public void Every_page_has_its_checksum_despite_changes_during_checkpoints(ulong seed)
    {
        var random = new SplittableRandom(seed);
        var disk = new SimulatedDisk(random.Fork("disk"));
        var model = new SortedDictionary<int, byte>();
        using (BTreeStore store = BTreeStore.Open(disk.Root, PageSizeBytes, 2 << 20))
        {
            Change(store, model, Enumerable.Range(0, Keys).Where(key => key % 2 == 0), 1);
            bool isChanging = false;
            bool isCheckpointing = false;
            disk.Faults = operation =>
            {
                if (!isCheckpointing || isChanging || operation.Kind != DiskOperationKind.Write)
                    return DiskFault.None;
                isChanging = true;
                for (int i = random.Next(ChangesPerWriteMax + 1); i > 0; i--)
                    Change(store, model, random);
                isChanging = false;
                return DiskFault.None;
            };
            for (int i = 0; i < Checkpoints; i++)
            {
                isCheckpointing = true;
                store.Checkpoint();
                isCheckpointing = false;
                Change(store, model, random);
            }
            store.Checkpoint();
            Assert.Empty(new StoreIntegrityChecker(store.TreeStore).Run().Defects);
        }
        using BTreeStore again = BTreeStore.Open(disk.Root, PageSizeBytes, 2 << 20);
        Assert.Empty(new StoreIntegrityChecker(again.TreeStore).Run().Defects);
        using BTreeReadTransaction view = again.BeginRead();
        Assert.Equal(model.Count, again.Count);
        var value = new byte[ValueBytes];
        Assert.All(model, entry =>
        {
            Assert.True(view.TryGet(Key(entry.Key), value, out _));
            Assert.Equal(entry.Value, value[0]);
        });
    }

    [Fact]
    public void A_check_during_a_checkpoint_finds_the_checksum_of_every_page()
    {
        const int keys = 20_000;    // progress is reported every 1,024 pages
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var model = new SortedDictionary<int, byte>();
        using BTreeStore store = BTreeStore.Open(disk.Root, PageSizeBytes, 16 << 20);
        Change(store, model, Enumerable.Range(0, keys), 1);
        bool isChanged = false;
        disk.Faults = operation =>
        {
            if (isChanged || operation.Kind != DiskOperationKind.Write)
                return DiskFault.None;
            // Copies every branch before its leaves have been written.
            isChanged = true;
            Change(store, model, Enumerable.Range(0, keys).Where(key => key % 200 == 0), 2);
            return DiskFault.None;
        };
        store.Checkpoint();
        Assert.True(isChanged);
        int checkpoints = 0;
        CheckReport report = new StoreIntegrityChecker(store.TreeStore, _ =>
        {
            if (checkpoints++ == 0)
                store.Checkpoint();
        }).Run();
        Assert.True(checkpoints > 1);
        Assert.Empty(report.Defects);
    }

    // Sometimes changes adjacent keys, so that branches split and merge, even in the transaction that first copies them.
    private static void Change(BTreeStore store, SortedDictionary<int, byte> model, SplittableRandom random)
    {
        int first = random.Next(Keys);
        int end = Math.Min(Keys, first + (random.Next(8) == 0 ? 200 : 1));
        Change(store, model, Enumerable.Range(first, end - first), (byte)random.Next(3));
    }

    // A value of 0 deletes.
    private static void Change(BTreeStore store, SortedDictionary<int, byte> model, IEnumerable<int> keys, byte value)
    {
        using BTreeWriteTransaction batch = store.BeginWrite();
        foreach (int key in keys)
        {
            if (value == 0)
            {
                batch.Delete(Key(key));
                model.Remove(key);
                continue;
            }
            batch.Put(Key(key), [value, .. new byte[ValueBytes - 1]]);
            model[key] = value;
        }
        batch.Commit();
    }

    private static byte[] Key(int number)
    {
        var key = new byte[40];
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(20), number);
        return key;
    }
}
