using System.Runtime.CompilerServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// One reader's handle on the cache. An access lasts from <see cref="Pin"/> to <see cref="Unpin"/>, and pages found during it stay at their
/// addresses.
/// </summary>
/// <remarks>Not thread-safe: one reader, one thread at a time.</remarks>
internal sealed unsafe class PageReader(TreePageCache cache, ReaderRegistry registry, ReaderSlot slot, PoisoningPageCopies? copies = null)
{
    private bool _isSlotReleased;
    private ScanPageBuffer? _scanBuffer;

    public TreePageCache Cache => cache;

    public ReaderSlot Slot => slot;

    public PageFile File { get; } = cache.File;

    /// <summary>Whether its owner marks pages as dirty, so that every page that it loads must enter the cache.</summary>
    public bool ChangesPages { get; init; }

    /// <summary>Changes whenever previously found addresses become invalid.</summary>
    public int AddressValidityStamp { get; private set; }

    public void ThrowIfReleased() => ObjectDisposedException.ThrowIf(_isSlotReleased, this);

    /// <summary>Begins an access, and ends the previous access.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Pin()
    {
        ThrowIfReleased();
        copies?.BeginAccess();
        slot.BorrowedPages?.FreeAll();
        AddressValidityStamp++;
        Interlocked.Exchange(ref slot.AccessEpoch, registry.ReclamationEpoch);   // a full fence, so the access is visible before any entry is read
    }

    /// <summary>Ends an access, but keeps one page pinned until the next access ends. Returns that page, which may have moved.</summary>
    /// <remarks>A cursor can therefore stay on a page indefinitely, without blocking the eviction of other pages.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public NodePage UnpinExcept(NodePage page)
    {
        if (slot.BorrowedPages is { } borrowedPages)
            page = borrowedPages.FreeAllButKeep(page);
        copies?.EndAccess(page.StartAddress);
        Volatile.Write(ref slot.PinnedFrameAddress, (long)page.StartAddress);
        Volatile.Write(ref slot.AccessEpoch, ReaderSlot.IdleSentinel);    // in this order: see PageFramePool.FreeRetired
        return page;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Unpin()
    {
        copies?.EndAccess();
        slot.BorrowedPages?.FreeAll();
        AddressValidityStamp++;
        Volatile.Write(ref slot.PinnedFrameAddress, 0);
        Volatile.Write(ref slot.AccessEpoch, ReaderSlot.IdleSentinel);
    }

    /// <summary>From now on, the leaves that this reader loads do not evict others. The reader must not use <see cref="UnpinExcept"/>.</summary>
    public void BeginBackgroundScan() => _scanBuffer ??= new ScanPageBuffer(cache, slot);

    /// <summary>Resets the reader for the slot's next owner.</summary>
    public void ResetForNewOwner() => _isSlotReleased = false;

    /// <summary>Releases the slot, which another reader may take immediately. This ends any access and invalidates all addresses.</summary>
    public void ReleaseSlot()
    {
        _isSlotReleased = true;
        AddressValidityStamp++;
        copies?.EndAccess();
        _scanBuffer?.FreeAll();
        _scanBuffer = null;
        slot.BorrowedPages?.FreeAll();
        slot.BorrowedPages = null;
        ReaderRegistry.ReleaseSlot(slot);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public NodePage GetPage(PagePointer pointer)
    {
        Invariant.Check(slot.AccessEpoch != ReaderSlot.IdleSentinel);    // otherwise the frame could be reused
        byte* frame = cache.FindFrame(pointer.PageNumber);
        if (frame == null)
            frame = Load(pointer);
        return new NodePage(copies is null ? frame : copies.Copy(pointer.PageNumber, frame));
    }

    // Loads a page. On failure it ends the access, which would otherwise block frame reuse until the owner is disposed.
    private byte* Load(PagePointer pointer)
    {
        try
        {
            return _scanBuffer is null ? LoadOrBorrow(pointer) : _scanBuffer.Load(pointer, AddressValidityStamp);
        }
        catch
        {
            Unpin();
            throw;
        }
    }

    private byte* LoadOrBorrow(PagePointer pointer)
    {
        byte* frame = slot.BorrowedPages is { } borrowedPages ? borrowedPages.Find(pointer.PageNumber) : null;
        if (frame != null)
            return frame;
        frame = cache.ReadIntoPrivateFrame(pointer, slot);
        byte* cachedFrame = ChangesPages ? cache.PublishFrame(pointer.PageNumber, frame) : cache.PublishUnlessReserved(pointer.PageNumber, frame);
        if (cachedFrame != null)
            return cachedFrame;
        (slot.BorrowedPages ??= new BorrowedPages(cache)).Add(pointer.PageNumber, frame);
        return frame;
    }
}
