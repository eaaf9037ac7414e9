namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps the checksums of pages that were written after the pointers to them were created, until every such pointer has the checksum. Filling in a
/// page's child checksums is called sealing.
/// </summary>
internal sealed unsafe class PendingChecksumTracker(
    Lock cacheLock, PageTable table, PageFrameAllocator frameAllocator, DirtyPageTracker dirtyPages, int pageSizeBytes)
{
    private const byte WrittenSinceCheckpoint = 1;
    private const byte WrittenBeforeCheckpoint = 2;

    /// <summary>Returns the checksum for a pointer, even if its page was written after the pointer was created. The reader must be pinned.</summary>
    public uint ChecksumOf(PagePointer pointer)
    {
        if (pointer.Checksum != 0)
            return pointer.Checksum;
        PageTableEntry* entry = table.Find(pointer.PageNumber);
        return entry != null && Volatile.Read(ref entry->WriteState) != 0 ? entry->LastWrittenChecksum : 0;
    }

    /// <summary>Whether a checkpoint has to write the page. The reader must be pinned.</summary>
    public bool NeedsCheckpointWrite(uint page)
    {
        PageTableEntry* entry = table.Find(page);
        return entry != null && (Volatile.Read(ref entry->DirtyState) != 0 || Volatile.Read(ref entry->LacksChildChecksums) != 0);
    }

    /// <summary>Records that a page's current bytes are in the file, possibly without the checksums of its unwritten children.</summary>
    public void MarkSpilled(uint page, uint checksum)
        => RecordChecksum(page, checksum, hasChildChecksums: new NodePage((byte*)table.Find(page)->FrameAddress).IsLeaf);

    /// <summary>Like <see cref="MarkSpilled"/>, for a background write. It does nothing if the page was changed in the meantime.</summary>
    public void MarkWrittenInBackground(uint page, uint checksum)
    {
        lock (cacheLock)
        {
            if (table.Find(page)->DirtyState == PageTableEntry.BeingWritten)
                MarkSpilled(page, checksum);
        }
    }

    /// <summary>Records that the page's current bytes are in the file.</summary>
    public void MarkWritten(uint page, uint checksum) => RecordChecksum(page, checksum, hasChildChecksums: true);

    private void RecordChecksum(uint page, uint checksum, bool hasChildChecksums)
    {
        lock (cacheLock)
        {
            PageTableEntry* entry = table.Find(page);
            // NeedsCheckpointWrite and ChecksumOf read these fields without the lock, so write each flag after the data that it guards.
            entry->LastWrittenChecksum = checksum;
            Volatile.Write(ref entry->LacksChildChecksums, (byte)(hasChildChecksums ? 0 : 1));
            Volatile.Write(ref entry->WriteState, WrittenSinceCheckpoint);
            if (entry->DirtyState == 0)
                return;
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
        lock (cacheLock)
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
        lock (cacheLock)
        {
            for (int i = 0; i < page.CellCount; i++)
            {
                PagePointer child = page.Child(i);
                PageTableEntry* entry = child.Checksum == 0 ? table.Find(child.PageNumber) : null;
                if (entry != null && entry->WriteState == WrittenBeforeCheckpoint && (entry->LacksChildChecksums | entry->DirtyState) == 0)
                    page.SetChild(i, child with { Checksum = entry->LastWrittenChecksum });
            }
        }
    }

    /// <summary>Seals the given new pages of a transaction, if they are in memory. Writer only, with its reader pinned.</summary>
    public void FillChildChecksums(List<uint> newPages)
    {
        foreach (uint page in newPages)
        {
            PageTableEntry* entry = table.Find(page);
            if (entry != null && entry->FrameAddress != 0)
                FillChildChecksums(new NodePage((byte*)entry->FrameAddress));
        }
    }

    /// <summary>
    /// Discards checksums that are no longer needed, a few page table leaves at a time. Call it between transactions, after a checkpoint.
    /// </summary>
    /// <param name="leafIndex">The first leaf to process. Receives the leaf to continue from.</param>
    /// <param name="leafCount">How many leaves to look at.</param>
    /// <param name="mayDiscard">Whether checksums may be discarded, which requires that no open reader is older than the checkpoint.</param>
    /// <param name="roots">The checkpoint's root pages. Their pointers are not stored in a page, and are never sealed.</param>
    /// <returns>Whether more leaves remain.</returns>
    /// <remarks>
    /// <para>A page's checksum can be discarded once no pointer to the page has checksum 0. Suppose the page was written before checkpoint n ended. A
    /// parent committed before checkpoint n + 1 begins is either sealed by that checkpoint (<see cref="ReplaceWithChecksummedCopy"/>), or was already
    /// replaced and is reachable only by older readers. A parent committed during checkpoint n + 1 may be a copy of an unsealed page, so the commit
    /// seals it (<see cref="FillChildChecksums(NodePage)"/>).</para>
    /// <para>A page that was spilled without its children's checksums will be written again, so its checksum is kept until then.</para>
    /// </remarks>
    public bool PruneUnneededChecksums(ref uint leafIndex, uint leafCount, bool mayDiscard, ReadOnlySpan<uint> roots)
    {
        lock (cacheLock)
        {
            uint endLeafIndex = Math.Min(table.LeafIndexEnd, leafIndex + leafCount);
            for (; leafIndex < endLeafIndex; leafIndex++)
            {
                PageTableEntry* entries = table.GetLeaf(leafIndex);
                for (uint i = 0; entries != null && i < PageTable.EntriesPerLeaf; i++)
                {
                    PageTableEntry* entry = entries + i;
                    if (entry->WriteState == WrittenSinceCheckpoint)
                        entry->WriteState = WrittenBeforeCheckpoint;
                    else if (entry->WriteState != 0 && mayDiscard && (entry->LacksChildChecksums | entry->DirtyState) == 0
                        && !roots.Contains(leafIndex * PageTable.EntriesPerLeaf + i))
                        entry->WriteState = 0;
                }
            }
            return leafIndex < table.LeafIndexEnd;
        }
    }
}
