namespace RaftKv.Storage.Pages;

/// <summary>
/// Allocates new frames from the system, one slab at a time, up to a fixed number. Every slab but the first is prefaulted, so a small store commits
/// only the memory that it uses. Guarded by the cache's lock.
/// </summary>
internal sealed unsafe class FrameSlabAllocator(int frameBytes, long framesMax) : IDisposable
{
    private readonly List<long> _slabAddresses = [];
    private long _bytesLeft = framesMax * frameBytes;
    private int _slabBytes;
    private int _usedSlabBytes;

    /// <summary>The bytes of committed memory.</summary>
    public long CommittedBytes { get; private set; }

    /// <summary>Returns a frame that was never used. The caller must not exceed the maximum number of frames.</summary>
    public long AllocateFrame()
    {
        if (_usedSlabBytes == _slabBytes)
            AddSlab();
        long frameAddress = _slabAddresses[^1] + _usedSlabBytes;
        NativeSlabMemory.TouchEachPage((byte*)frameAddress, frameBytes);
        _usedSlabBytes += frameBytes;
        if (_slabAddresses.Count == 1)
            CommittedBytes += frameBytes;
        return frameAddress;
    }

    private void AddSlab()
    {
        if (_slabBytes == NativeSlabMemory.SlabBytes)
            NativeSlabMemory.AdviseHugePage((byte*)_slabAddresses[^1]);
        _slabBytes = (int)Math.Min(_bytesLeft, NativeSlabMemory.SlabBytes);
        Invariant.Check(_slabBytes > 0);
        _bytesLeft -= _slabBytes;
        _usedSlabBytes = 0;
        _slabAddresses.Add((long)NativeSlabMemory.AllocateSlab(_slabBytes));
        if (_slabAddresses.Count == 1)
            return;
        CommittedBytes += _slabBytes;
        NativeSlabMemory.Prefault((byte*)_slabAddresses[^1], _slabBytes);
    }

    public void Dispose()
    {
        foreach (long slabAddress in _slabAddresses)
            NativeSlabMemory.FreeSlab((byte*)slabAddress);
        _slabAddresses.Clear();
        _slabBytes = _usedSlabBytes = 0;
        _bytesLeft = 0;
    }
}
