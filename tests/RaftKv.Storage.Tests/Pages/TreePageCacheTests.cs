using RaftKv.Raft;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Tests when frames are freed, and that no pointer loses its page's checksum.</summary>
public sealed unsafe class TreePageCacheTests : IDisposable
{
    private const int PageSizeBytes = 4096;
    private const uint Child = 10;
    private const uint Branch = 11;

    private readonly ReaderRegistry _readers = new();
    private readonly ReaderSlot _writer;
    private readonly TreePageCache _cache;

    public TreePageCacheTests()
    {
        var file = new PageFile(new SimulatedDisk(new SplittableRandom(1)).Root.Create("store"), PageSizeBytes);
        _writer = _readers.AcquireSlot();
        _cache = new TreePageCache(file, _readers, 2 << 20);
    }

    public void Dispose() => _cache.Dispose();

    [Fact]
    public void The_frame_of_a_replaced_page_is_freed_only_when_no_view_can_reach_it()
    {
        using BTreeStore store = BTreeStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, PageSizeBytes, 2 << 20);
        for (byte key = 0; key < 100; key++)
            Put(store, key);
        store.Checkpoint();
        uint replaced = FirstLeaf(store);

        using (BTreeReadTransaction view = store.BeginRead())
        {
            Put(store, 0);
            Put(store, 99);     // a transaction first reclaims unreachable pages
            Assert.NotEqual(replaced, FirstLeaf(store));
            Assert.True(store.TreeStore.Cache.FindFrame(replaced) != null);
        }
        Put(store, 99);
        Assert.True(store.TreeStore.Cache.FindFrame(replaced) == null);
        Assert.False(store.TreeStore.FreeList.IsFree(replaced));     // the checkpoint still has it
    }

    [Fact]
    public void A_page_is_unloaded_once_it_is_written_and_its_frame_is_reused_first()
    {
        byte* frame = _cache.CreateDirtyPage(Child, _writer);
        NewLeaf(frame);
        _cache.EvictUnreachablePages([Child]);
        Assert.True(_cache.FindFrame(Child) == frame);

        _cache.PendingChecksums.MarkWritten(Child, 1);
        _cache.EvictUnreachablePages([Child]);
        Assert.True(_cache.FindFrame(Child) == null);
        Assert.True(_cache.CreateDirtyPage(Branch, _writer) == frame);
    }

    [Fact]
    public void A_spilled_branch_keeps_its_frame_and_is_sealed_before_its_child_checksums_are_discarded()
    {
        NewLeaf(_cache.CreateDirtyPage(Child, _writer));
        _cache.PendingChecksums.MarkWritten(Child, 7);
        int shard = 0;
        while (_cache.PendingChecksums.PruneUnneededChecksums(ref shard, transactionId: 1, trees: [], snapshots: []))
        {
        }
        var branch = new NodePage(_cache.CreateDirtyPage(Branch, _writer));
        branch.Clear(Branch, PageKind.Branch, 1, 1, PageSizeBytes);
        branch.Insert(0, default, isLongKey: false, NodePage.BranchCellHeaderBytes);
        branch.SetChild(0, new PagePointer(Child, 0));
        _cache.PendingChecksums.MarkSpilled(Branch, 9);

        _cache.EvictUnreachablePages([Branch]);
        _cache.PendingChecksums.FillChildChecksums([Branch]);
        Assert.True(_cache.FindFrame(Branch) == branch.StartAddress);
        Assert.Equal(new PagePointer(Child, 7), branch.Child(0));
    }

    private static void NewLeaf(byte* frame) => new NodePage(frame).Clear(Child, PageKind.Leaf, 0, 1, PageSizeBytes);

    private static void Put(BTreeStore store, byte key)
    {
        using BTreeWriteTransaction batch = store.BeginWrite();
        batch.Put([key], new byte[200]);
        batch.Commit();
    }

    private static uint FirstLeaf(BTreeStore store)
    {
        PageReader reader = store.TreeStore.BeginRead(out CommittedTreeState state);
        reader.Pin();
        NodePage root = reader.GetPage(state.Trees[BTreeStore.TreeId].Root);
        uint leaf = root.Child(0).PageNumber;
        store.TreeStore.EndRead(reader);
        return leaf;
    }
}
