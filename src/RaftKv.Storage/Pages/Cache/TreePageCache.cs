using System.Runtime.CompilerServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Caches tree pages in native memory, within one budget. A hit takes three array lookups and no lock. A miss reads the page
/// (<see cref="PageLoader"/>) into a frame (<see cref="FrameAllocator"/>) and links that frame into the page table.
/// </summary>
internal sealed unsafe class TreePageCache : IDisposable
{
    private readonly Lock _lock = new();
    private readonly FrameAllocator _frames;
    private readonly PageLoader _loader;

    public TreePageCache(PageFile file, ReaderRegistry readers, long budgetBytes)
    {
        File = file;
        PageSizeBytes = file.PageSizeBytes;
        _frames = new FrameAllocator(_lock, file, readers, Table, budgetBytes);
        Dirty = new DirtyPages(_lock, Table, _frames, PageSizeBytes);
        Checksums = new PendingChecksums(_lock, Table, _frames, Dirty, PageSizeBytes);
        _loader = new PageLoader(_lock, file, Table, _frames, Checksums);
    }

    public int PageSizeBytes { get; }

    public PageTable Table { get; } = new();

    public PageFile File { get; }

    /// <summary>Pages whose only copy is in memory.</summary>
    public DirtyPages Dirty { get; }

    /// <summary>The checksums that are not yet stored in the pointers to their pages.</summary>
    public PendingChecksums Checksums { get; }

    /// <summary>The native memory in use for pages and the page table.</summary>
    public long AllocatedBytes
    {
        get
        {
            lock (_lock)
                return _frames.Bytes;
        }
    }

    /// <summary>Prefetches the start of a cached page into the CPU cache.</summary>
    public void Prefetch(PagePointer pointer)
    {
        PageEntry* entry = Table.Find(pointer.Page);
        long frame = entry == null ? 0 : Volatile.Read(ref entry->Frame);
        if (frame == 0)
            return;
        new NodePage((byte*)frame).PrefetchHead();
    }

    /// <summary>Returns a page's bytes, or null if it is not cached. They are valid until the caller's access ends.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte* Find(uint page)
    {
        PageEntry* entry = Table.Find(page);
        if (entry == null)
            return null;
        long frame = Volatile.Read(ref entry->Frame);
        if (frame != 0 && entry->Referenced == 0)
            entry->Referenced = 1;
        return (byte*)frame;
    }

    /// <summary>Reads a page into the cache. The reader must be pinned.</summary>
    public byte* Load(PagePointer pointer, ReaderSlot reader) => Link(pointer.Page, Read(pointer, reader));

    /// <summary>
    /// Reads an uncached page into a private frame, which the caller passes to <see cref="Adopt"/>, <see cref="Link"/> or <see cref="Drop"/>. The
    /// reader must be pinned.
    /// </summary>
    public byte* Read(PagePointer pointer, ReaderSlot reader) => _loader.Read(pointer, reader);

    /// <summary>Publishes a frame that was read, unless another thread cached the page first. Returns the cached frame.</summary>
    public byte* Link(uint page, byte* frame)
    {
        lock (_lock)
        {
            PageEntry* entry = _frames.GetOrAddEntry(page, (long)frame);
            if (entry->Frame != 0)
            {
                _frames.Free((long)frame);
                return (byte*)entry->Frame;
            }
            // Only a second access earns a second chance. Otherwise pages that are read once, such as large values, would displace the keys.
            entry->Referenced = 0;
            Volatile.Write(ref entry->Frame, (long)frame);
            return frame;
        }
    }

    /// <summary>Frees a private frame that is not needed.</summary>
    public void Drop(byte* frame)
    {
        lock (_lock)
            _frames.Free((long)frame);
    }

    /// <summary>Uses a private frame, which holds a copy of another page, for a new page. Writer only.</summary>
    public void Adopt(uint page, byte* frame)
    {
        lock (_lock)
            Create(page, (long)frame);
    }

    /// <summary>Allocates a frame for a new page, and marks it dirty. Writer only.</summary>
    public byte* Create(uint page, ReaderSlot writer)
    {
        lock (_lock)
        {
            if (_frames.TryTake(writer, out long frame))
                return Create(page, frame);
        }
        long freedFrame = _frames.Take(writer);
        lock (_lock)
            return Create(page, freedFrame);
    }

    private byte* Create(uint page, long frame)
    {
        PageEntry* entry = _frames.GetOrAddEntry(page, frame);
        Invariant.Check(entry->Frame == 0);
        *entry = new PageEntry { Dirty = PageEntry.InMemoryOnly, Referenced = 1 };
        Dirty.Add(page, isChange: true);
        Volatile.Write(ref entry->Frame, frame);
        return (byte*)frame;
    }

    /// <summary>
    /// Marks a spilled page as dirty, so that it stays in memory. Returns false if its frame was evicted in the meantime. The reader must be pinned.
    /// </summary>
    /// <param name="page">The page.</param>
    /// <param name="frame">The frame in which the caller found the page.</param>
    /// <param name="isChange">True if the writer will change the page. False if a checkpoint is sealing it.</param>
    public bool TryMarkDirty(uint page, byte* frame, bool isChange)
    {
        PageEntry* existing = Table.Find(page);
        if (existing != null && Volatile.Read(ref existing->Dirty) == PageEntry.InMemoryOnly)
            return true;
        lock (_lock)
        {
            PageEntry* entry = Table.Find(page);
            if (entry == null || entry->Frame != (long)frame)
                return false;
            if (entry->Dirty != 0)
            {
                Dirty.MarkDirtyAgain(page);
                return true;
            }
            entry->Dirty = PageEntry.InMemoryOnly;
            Dirty.Add(page, isChange);
            return true;
        }
    }

    /// <summary>Returns a dirty page's frame.</summary>
    public byte* FrameOf(uint page) => (byte*)Table.Find(page)->Frame;

    /// <summary>Drops pages that no reader can reach, and frees their frames immediately.</summary>
    public void Discard(List<uint> pages)
    {
        lock (_lock)
        {
            foreach (uint page in pages)
                Discard(page);
        }
    }

    private void Discard(uint page)
    {
        PageEntry* entry = Table.Find(page);
        if (entry == null)
            return;
        if (entry->Dirty != 0)
            Dirty.Remove();
        if (entry->Frame != 0)
            _frames.Free(entry->Frame);
        *entry = default;
    }

    /// <summary>
    /// Frees the frames of pages that no reader can reach but that remain in the file. Pages that still need writing keep their frames.
    /// </summary>
    /// <remarks>
    /// A running checkpoint may still reach these pages, but does not read those that are fully written. Without this method, the first change to
    /// each page after a checkpoint would occupy an extra frame until the next checkpoint ends.
    /// </remarks>
    public void Unload(List<uint> pages)
    {
        lock (_lock)
        {
            foreach (uint page in pages)
            {
                PageEntry* entry = Table.Find(page);
                if (entry == null || entry->Frame == 0 || (entry->Dirty | entry->Unsealed) != 0)
                    continue;
                _frames.Free(entry->Frame);
                entry->Frame = 0;
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _frames.Dispose();
            Table.Dispose();
        }
    }
}
