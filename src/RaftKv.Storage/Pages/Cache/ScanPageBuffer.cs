namespace RaftKv.Storage.Pages;

/// <summary>
/// Holds the last few leaves that a background scan has read, outside the page table, so that the scan does not evict the application's pages.
/// </summary>
/// <remarks>Branches enter the cache as usual. They are few, and a checkpoint may still change the checksums in them.</remarks>
internal sealed unsafe class ScanPageBuffer(TreePageCache cache, ReaderSlot slot)
{
    private readonly Dictionary<uint, (long Frame, int LastAccess)> _leaves = [];
    private readonly Queue<uint> _leavesByAge = new();

    /// <summary>Returns the bytes of a page that is not cached. They are valid until the access ends.</summary>
    /// <param name="pointer">The page.</param>
    /// <param name="access">The reader's <see cref="PageReader.AddressValidityStamp"/>.</param>
    public byte* Load(PagePointer pointer, int access)
    {
        if (!_leaves.TryGetValue(pointer.PageNumber, out (long Frame, int LastAccess) leaf))
        {
            MakeRoom(access);
            byte* frame = cache.ReadIntoPrivateFrame(pointer, slot);
            if (!new NodePage(frame).IsLeaf || cache.HasRoomForScans)
                return cache.PublishFrame(pointer.PageNumber, frame);
            leaf.Frame = (long)frame;
            _leavesByAge.Enqueue(pointer.PageNumber);
        }
        _leaves[pointer.PageNumber] = (leaf.Frame, access);
        return (byte*)leaf.Frame;
    }

    public void FreeAll()
    {
        while (_leavesByAge.TryDequeue(out uint page))
            Free(page);
    }

    // Skips the leaves of the current access, whose addresses must stay valid.
    private void MakeRoom(int access)
    {
        for (int i = _leaves.Count; i > 0 && _leaves.Count >= cache.FramesPerScan; i--)
        {
            uint page = _leavesByAge.Dequeue();
            if (_leaves[page].LastAccess == access)
                _leavesByAge.Enqueue(page);
            else
                Free(page);
        }
    }

    private void Free(uint page)
    {
        _leaves.Remove(page, out (long Frame, int LastAccess) leaf);
        cache.FreeFrame((byte*)leaf.Frame);
    }
}
