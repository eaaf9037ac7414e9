using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps the checksums of pages that were written after the pointers to them were created, until every such pointer has the checksum. Filling in a
/// page's child checksums is called sealing.
/// </summary>
/// <remarks>
/// <para>A pointer in a dirty page has checksum 0 if its child had not been written when the page was copied. Reads and writes through that pointer
/// look the checksum up here. A published page therefore never changes, and pages can be written in any order that puts children before parents.
/// </para>
/// <para>The checksums are outside the cache's budget. They cannot be evicted, and one transaction may write any number of pages.</para>
/// </remarks>
internal sealed unsafe class PendingChecksumTracker(
    Lock cacheLock, PageTable table, PageFrameAllocator frameAllocator, DirtyPageTracker dirtyPages, int pageSizeBytes)
{
    // Growing or pruning one shard blocks the writer only briefly. With more shards, their headers would leave the CPU's cache between
    // two page reads.
    private const int ShardCount = 16;
    private const int ChecksumsPrunedPerSlice = 4096;

    private readonly Dictionary<uint, PendingChecksum>?[] _shards = new Dictionary<uint, PendingChecksum>?[ShardCount];
    private long _countSinceCheckpoint;

    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    private struct PendingChecksum
    {
        public long CreatingTransactionId;

        // The newest snapshot that may have a pointer without this checksum, or 0 while later snapshots may have one too.
        public long LastUnsealedSnapshotId;
        public uint Checksum;
        public bool PrecedesCheckpoint;

        // The page's copy in the file lacks its children's checksums. A checkpoint adds them later.
        public bool LacksChildChecksums;
    }

    /// <summary>The number of checksums that are kept.</summary>
    public long Count
    {
        get
        {
            using (Uninterruptible.Enter(cacheLock))
                return _shards.Sum(shard => (long)(shard?.Count ?? 0));
        }
    }

    /// <summary>The number of checksums of pages that were written since the last checkpoint ended.</summary>
    public long CountSinceCheckpoint => Volatile.Read(ref _countSinceCheckpoint);

    /// <summary>Returns the checksum for a pointer, even if its page was written after the pointer was created.</summary>
    public uint ChecksumOf(PagePointer pointer)
    {
        if (pointer.Checksum != 0)
            return pointer.Checksum;
        using (Uninterruptible.Enter(cacheLock))
            return Find(pointer.PageNumber).Checksum;
    }

    /// <summary>Whether a checkpoint has to write the page.</summary>
    public bool NeedsCheckpointWrite(uint page)
    {
        using (Uninterruptible.Enter(cacheLock))
            return IsDirty(page) || Find(page).LacksChildChecksums;
    }

    /// <summary>Records that a page's current bytes are in the file, possibly without the checksums of its unwritten children.</summary>
    public void MarkSpilled(uint page, uint checksum) => RecordChecksum(page, checksum, isSealed: false);

    /// <summary>Like <see cref="MarkSpilled"/>, for a background write. It does nothing if the page was changed in the meantime.</summary>
    public void MarkWrittenInBackground(uint page, uint checksum)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            if (dirtyPages.IsBeingWritten(page))
                MarkSpilled(page, checksum);
        }
    }

    /// <summary>Records that the page's current bytes are in the file.</summary>
    public void MarkWritten(uint page, uint checksum) => RecordChecksum(page, checksum, isSealed: true);

    /// <summary>Forgets a page that no reader can reach. Under the cache's lock.</summary>
    public void Remove(uint page)
    {
        if (_shards[page % ShardCount] is { } shard && shard.Remove(page, out PendingChecksum removed) && !removed.PrecedesCheckpoint)
            _countSinceCheckpoint--;
    }

    // The page is dirty, so it has a frame.
    private void RecordChecksum(uint page, uint checksum, bool isSealed)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            PageTableEntry* entry = table.Find(page);
            Invariant.Check(entry != null && entry->DirtyState != 0);
            var node = new NodePage((byte*)entry->FrameAddress);
            ref PendingChecksum pending = ref CollectionsMarshal.GetValueRefOrAddDefault(_shards[page % ShardCount] ??= [], page, out bool exists);
            _countSinceCheckpoint += !exists || pending.PrecedesCheckpoint ? 1 : 0;
            pending = new PendingChecksum
            {
                CreatingTransactionId = node.TransactionId,
                Checksum = checksum,
                LacksChildChecksums = !isSealed && !node.IsLeaf,
            };
            entry->IsNeverWritten = false;
            Volatile.Write(ref entry->DirtyState, 0);
            dirtyPages.DecrementCount();
        }
    }

    /// <summary>
    /// Replaces a cached page with a copy that has its children's checksums. As a result, no page of a completed checkpoint depends on the checksums
    /// kept here.
    /// </summary>
    /// <param name="page">The page, which is dirty.</param>
    /// <param name="checksummedCopy">Its bytes with the checksums.</param>
    /// <param name="readerSlot">The reader whose access this call runs in.</param>
    public void ReplaceWithChecksummedCopy(uint page, NodePage checksummedCopy, ReaderSlot readerSlot)
    {
        long frame = frameAllocator.Take(readerSlot);
        Buffer.MemoryCopy(checksummedCopy.StartAddress, (void*)frame, pageSizeBytes, pageSizeBytes);
        using (Uninterruptible.Enter(cacheLock))
        {
            PageTableEntry* entry = table.Find(page);
            frameAllocator.FreeAfterReadersFinish(entry->FrameAddress);
            Volatile.Write(ref entry->FrameAddress, frame);
        }
    }

    /// <summary>
    /// Fills in a private page's checksums for the children that were written before the last checkpoint ended. This is needed while the next
    /// checkpoint is running; see <see cref="PruneUnneededChecksums"/>.
    /// </summary>
    public void FillChildChecksums(NodePage page)
    {
        if (page.IsLeaf)
            return;
        using (Uninterruptible.Enter(cacheLock))
        {
            for (int i = 0; i < page.CellCount; i++)
            {
                PagePointer child = page.Child(i);
                if (child.Checksum == 0 && !IsDirty(child.PageNumber)
                    && Find(child.PageNumber) is { PrecedesCheckpoint: true, LacksChildChecksums: false } pending)
                    page.SetChild(i, child with { Checksum = pending.Checksum });
            }
        }
    }

    /// <summary>Seals the given new pages of a transaction, if they are in memory. Writer only, with its reader pinned.</summary>
    public void FillChildChecksums(List<uint> newPages)
    {
        foreach (uint page in newPages)
        {
            PageTableEntry* entry = table.Find(page);
            // Read the address once, because another thread may evict a page that was spilled.
            long frame = entry == null ? 0 : Volatile.Read(ref entry->FrameAddress);
            if (frame != 0)
                FillChildChecksums(new NodePage((byte*)frame));
        }
    }

    /// <summary>Discards checksums that are no longer needed, a few at a time. Call it between transactions, after a checkpoint.</summary>
    /// <param name="shardIndex">Where to begin, at first 0. Receives the place to continue from.</param>
    /// <param name="transactionId">The newest transaction.</param>
    /// <param name="trees">Its trees. The pointers to their roots are not stored in a page, and are never sealed.</param>
    /// <param name="snapshots">The snapshots of the open readers.</param>
    /// <returns>Whether more remain.</returns>
    /// <remarks>
    /// <para>A page's checksum can be discarded once no pointer to the page has checksum 0. Suppose the page was written before checkpoint n ended. A
    /// parent committed before checkpoint n + 1 begins is either sealed by that checkpoint (<see cref="ReplaceWithChecksummedCopy"/>), or was already
    /// replaced and is reachable only by older readers. A parent committed during checkpoint n + 1 may be a copy of an unsealed page, so the commit
    /// seals it (<see cref="FillChildChecksums(NodePage)"/>).</para>
    /// <para>A cursor keeps the pointers on its path, so any reader that began before checkpoint n + 1 ended may still need the checksum, unless it
    /// is older than the page.</para>
    /// <para>A page that was spilled without its children's checksums will be written again, so its checksum is kept until then.</para>
    /// </remarks>
    public bool PruneUnneededChecksums(ref int shardIndex, long transactionId, TreeRoot[] trees, ReadOnlySpan<long> snapshots)
    {
        uint[] roots = Array.ConvertAll(trees, static tree => tree.Root.PageNumber);
        using (Uninterruptible.Enter(cacheLock))
        {
            for (int checksumsLeft = ChecksumsPrunedPerSlice; shardIndex < ShardCount && checksumsLeft > 0; shardIndex++)
            {
                if (_shards[shardIndex] is not { } shard)
                    continue;
                checksumsLeft -= shard.Count;
                PruneShard(shard, transactionId, roots, snapshots);
            }
            return shardIndex < ShardCount;
        }
    }

    private void PruneShard(Dictionary<uint, PendingChecksum> shard, long transactionId, ReadOnlySpan<uint> roots, ReadOnlySpan<long> snapshots)
    {
        int countBefore = shard.Count;
        foreach (uint page in shard.Keys)
        {
            ref PendingChecksum pending = ref CollectionsMarshal.GetValueRefOrNullRef(shard, page);
            if (!pending.PrecedesCheckpoint)
            {
                pending.PrecedesCheckpoint = true;
                _countSinceCheckpoint--;
            }
            else if (!pending.LacksChildChecksums && !IsDirty(page) && !roots.Contains(page))
            {
                if (pending.LastUnsealedSnapshotId == 0)
                    pending.LastUnsealedSnapshotId = transactionId;
                // Subtract 1, because a store check registers its snapshot as one transaction older than its root.
                if (!snapshots.ContainsAnyInRange(pending.CreatingTransactionId - 1, pending.LastUnsealedSnapshotId))
                    shard.Remove(page);
            }
        }
        // Returns the memory of a large transaction. A steady load keeps its capacity.
        if (shard.Capacity > 4 * countBefore)
            shard.TrimExcess(countBefore);
    }

    // Returns the default value if the page has no pending checksum.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private PendingChecksum Find(uint page) =>
        _shards[page % ShardCount] is { } shard && shard.TryGetValue(page, out PendingChecksum pending) ? pending : default;

    private bool IsDirty(uint page)
    {
        PageTableEntry* entry = table.Find(page);
        return entry != null && entry->DirtyState != 0;
    }
}
