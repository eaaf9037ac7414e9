namespace RaftKv.Storage.Pages;

/// <summary>
/// Allocates new frames from the system, one slab at a time, up to a fixed number. Every slab but the first is prefaulted, so a small store commits
/// only the memory that it uses. Guarded by the cache's lock.
/// </summary>
internal sealed unsafe class FrameSlabAllocator(int frameBytes, long framesMax) : IDisposable
{
    private readonly List<long> _slabs = [];
    private long _bytesLeft = framesMax * frameBytes;
    private int _slabBytes;
    private int _used;

    /// <summary>The bytes of committed memory.</summary>
    public long CommittedBytes { get; private set; }

    /// <summary>Returns a frame that was never used. The caller must not exceed the maximum number of frames.</summary>
    public long Take()
    {
        if (_used == _slabBytes)
            AddSlab();
        long frame = _slabs[^1] + _used;
        NativeSlabMemory.Touch((byte*)frame, frameBytes);
        _used += frameBytes;
        if (_slabs.Count == 1)
            CommittedBytes += frameBytes;
        return frame;
    }

    private void AddSlab()
    {
        if (_slabBytes == NativeSlabMemory.SlabBytes)
            NativeSlabMemory.AdviseHugePage((byte*)_slabs[^1]);
        _slabBytes = (int)Math.Min(_bytesLeft, NativeSlabMemory.SlabBytes);
        Invariant.Check(_slabBytes > 0);
        _bytesLeft -= _slabBytes;
        _used = 0;
        _slabs.Add((long)NativeSlabMemory.AllocateSlab(_slabBytes));
        if (_slabs.Count == 1)
            return;
        CommittedBytes += _slabBytes;
        NativeSlabMemory.Prefault((byte*)_slabs[^1], _slabBytes);
    }

    public void Dispose()
    {
        foreach (long slab in _slabs)
            NativeSlabMemory.FreeSlab((byte*)slab);
        _slabs.Clear();
        _slabBytes = _used = 0;
        _bytesLeft = 0;
    }
}
