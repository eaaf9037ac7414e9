using System.Runtime.CompilerServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Caches tree pages in native memory, within one budget. A hit takes three array lookups and no lock. A miss reads the page
/// (<see cref="PageLoader"/>) into a frame (<see cref="PageFrameAllocator"/>) and links that frame into the page table.
/// </summary>
internal sealed unsafe class TreePageCache : IDisposable
{
    private readonly Lock _lock = new();
    private readonly PageFrameAllocator _frameAllocator;
    private readonly PageLoader _loader;

    public TreePageCache(PageFile file, ReaderRegistry readers, long budgetBytes)
    {
        File = file;
        PageSizeBytes = file.PageSizeBytes;
        _frameAllocator = new PageFrameAllocator(_lock, file, readers, Table, budgetBytes);
        DirtyPages = new DirtyPageTracker(_lock, Table, _frameAllocator, PageSizeBytes);
        PendingChecksums = new PendingChecksumTracker(_lock, Table, _frameAllocator, DirtyPages, PageSizeBytes);
        _loader = new PageLoader(_lock, file, Table, _frameAllocator, PendingChecksums);
    }

    public int PageSizeBytes { get; }

    public PageTable Table { get; } = new();

    public PageFile File { get; }

    /// <summary>Pages whose only copy is in memory.</summary>
    public DirtyPageTracker DirtyPages { get; }

    /// <summary>The checksums that are not yet stored in the pointers to their pages.</summary>
    public PendingChecksumTracker PendingChecksums { get; }

    /// <inheritdoc cref="PageFrameAllocator.FramesPerScan"/>
    public int FramesPerScan => _frameAllocator.FramesPerScan;

    /// <inheritdoc cref="PageFrameAllocator.HasRoomForScans"/>
    public bool HasRoomForScans => _frameAllocator.HasRoomForScans;

    /// <summary>The native memory in use for pages and the page table.</summary>
    public long AllocatedBytes
    {
        get
        {
            using (Uninterruptible.Enter(_lock))
                return _frameAllocator.NativeMemoryBytes;
        }
    }

    /// <summary>Prefetches the start of a cached page into the CPU cache.</summary>
    public void PrefetchIntoCpuCache(PagePointer pointer)
    {
        PageTableEntry* entry = Table.Find(pointer.PageNumber);
        long frame = entry == null ? 0 : Volatile.Read(ref entry->FrameAddress);
        if (frame == 0)
            return;
        new NodePage((byte*)frame).PrefetchHeader();
    }

    /// <summary>Returns a page's bytes, or null if it is not cached. They are valid until the caller's access ends.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte* FindFrame(uint page)
    {
        PageTableEntry* entry = Table.Find(page);
        if (entry == null)
            return null;
        long frame = Volatile.Read(ref entry->FrameAddress);
        if (frame != 0 && entry->ReferencedBit == 0)
            entry->ReferencedBit = 1;
        return (byte*)frame;
    }

    /// <summary>
    /// Reads an uncached page into a private frame, which the caller passes to <see cref="UseFrameForNewPage"/>, <see cref="PublishFrame"/> or
    /// <see cref="FreeFrame"/>. The reader must be pinned.
    /// </summary>
    public byte* ReadIntoPrivateFrame(PagePointer pointer, ReaderSlot readerSlot) => _loader.Read(pointer, readerSlot);

    /// <summary>Publishes a frame that was read, unless another thread cached the page first. Returns the cached frame.</summary>
    public byte* PublishFrame(uint page, byte* frame)
    {
        using (Uninterruptible.Enter(_lock))
            return Publish(page, frame);
    }

    /// <summary>Like <see cref="PublishFrame"/>, but returns null if the frame must stay private; see <see cref="BorrowedPages"/>.</summary>
    public byte* PublishUnlessReserved(uint page, byte* frame)
    {
        using (Uninterruptible.Enter(_lock))
            return _frameAllocator.IsOldestAccessReserveInUse ? null : Publish(page, frame);
    }

    private byte* Publish(uint page, byte* frame)
    {
        PageTableEntry* entry = _frameAllocator.GetOrAddPageTableEntry(page, (long)frame);
        if (entry->FrameAddress != 0)
        {
            _frameAllocator.Free((long)frame);
            return (byte*)entry->FrameAddress;
        }
        // Only a second access earns a second chance. Otherwise pages that are read once, such as large values, would displace the keys.
        entry->ReferencedBit = 0;
        Volatile.Write(ref entry->FrameAddress, (long)frame);
        return frame;
    }

    /// <summary>Frees a private frame that is not needed.</summary>
    public void FreeFrame(byte* frame)
    {
        using (Uninterruptible.Enter(_lock))
            _frameAllocator.Free((long)frame);
    }

    /// <summary>Uses a private frame, which holds a copy of another page, for a new page. Writer only.</summary>
    public void UseFrameForNewPage(uint page, byte* frame)
    {
        using (Uninterruptible.Enter(_lock))
            CreateDirtyPage(page, (long)frame);
    }

    /// <summary>Allocates a frame for a new page, and marks it dirty. Writer only.</summary>
    public byte* CreateDirtyPage(uint page, ReaderSlot writerSlot)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_frameAllocator.TryTake(writerSlot, out long frame))
                return CreateDirtyPage(page, frame);
        }
        long freedFrame = _frameAllocator.Take(writerSlot);
        using (Uninterruptible.Enter(_lock))
            return CreateDirtyPage(page, freedFrame);
    }

    private byte* CreateDirtyPage(uint page, long frame)
    {
        PageTableEntry* entry = _frameAllocator.GetOrAddPageTableEntry(page, frame);
        Invariant.Check(entry->FrameAddress == 0);
        *entry = new PageTableEntry { DirtyState = PageTableEntry.InMemoryOnly, ReferencedBit = 1, IsNeverWritten = true };
        DirtyPages.Add(page, isWriterChange: true);
        Volatile.Write(ref entry->FrameAddress, frame);
        return (byte*)frame;
    }

    /// <summary>
    /// Marks a spilled page as dirty, so that it stays in memory. Returns false if its frame was evicted in the meantime. The reader must be pinned.
    /// </summary>
    /// <param name="page">The page.</param>
    /// <param name="frame">The frame in which the caller found the page.</param>
    /// <param name="isWriterChange">True if the writer will change the page. False if a checkpoint is sealing it.</param>
    public bool TryMarkDirty(uint page, byte* frame, bool isWriterChange)
    {
        PageTableEntry* existingEntry = Table.Find(page);
        if (existingEntry != null && Volatile.Read(ref existingEntry->DirtyState) == PageTableEntry.InMemoryOnly)
            return true;
        using (Uninterruptible.Enter(_lock))
        {
            PageTableEntry* entry = Table.Find(page);
            if (entry == null || entry->FrameAddress != (long)frame)
                return false;
            if (entry->DirtyState != 0)
            {
                DirtyPages.MarkDirtyAgain(page);
                return true;
            }
            entry->DirtyState = PageTableEntry.InMemoryOnly;
            DirtyPages.Add(page, isWriterChange);
            return true;
        }
    }

    /// <summary>Returns a dirty page's frame.</summary>
    public byte* FrameOf(uint page) => (byte*)Table.Find(page)->FrameAddress;

    /// <summary>Drops pages that no reader can reach, and frees their frames immediately.</summary>
    public void Discard(List<uint> pages)
    {
        using (Uninterruptible.Enter(_lock))
        {
            foreach (uint page in pages)
                Discard(page);
        }
    }

    private void Discard(uint page)
    {
        PageTableEntry* entry = Table.Find(page);
        if (entry == null || !entry->IsNeverWritten)
            PendingChecksums.Remove(page);
        if (entry == null || entry->FrameAddress == 0)
            return;
        if (entry->DirtyState != 0)
            DirtyPages.DecrementCount();
        entry->DirtyState = 0;
        entry->IsNeverWritten = false;
        _frameAllocator.Unlink(page, isReachable: false);
    }

    /// <summary>
    /// Frees the frames of pages that no reader can reach but that remain in the file. Pages that still need writing keep their frames.
    /// </summary>
    /// <remarks>
    /// A running checkpoint may still reach these pages, but does not read those that are fully written. Without this method, the first change to
    /// each page after a checkpoint would occupy an extra frame until the next checkpoint ends.
    /// </remarks>
    public void EvictUnreachablePages(List<uint> pages)
    {
        using (Uninterruptible.Enter(_lock))
        {
            foreach (uint page in pages)
            {
                PageTableEntry* entry = Table.Find(page);
                if (entry != null && entry->FrameAddress != 0 && !PendingChecksums.NeedsCheckpointWrite(page))
                    _frameAllocator.Unlink(page, isReachable: false);
            }
        }
    }

    public void Dispose()
    {
        using (Uninterruptible.Enter(_lock))
        {
            _frameAllocator.Dispose();
            Table.Dispose();
        }
    }
}
