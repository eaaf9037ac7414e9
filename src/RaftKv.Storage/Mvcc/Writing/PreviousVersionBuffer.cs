namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Keeps the versions that a batch's puts replace. The puts are applied in key order, but the changes that store these versions are written
/// afterwards in revision order. Only the writer uses this class.
/// </summary>
internal sealed class PreviousVersionBuffer
{
    private const int BytesMax = 8 << 20;
    private const int RetainedBytesMax = 1 << 20;

    private readonly GrowableBatchBuffer _buffer = new();
    private PreviousVersionSlot[] _slotsByPutIndex = new PreviousVersionSlot[16];
    private int _usedBytes;

    private enum VersionLocation : byte
    {
        None,
        Buffered,
        InHistory,
    }

    private readonly record struct PreviousVersionSlot(int Start, int Length, VersionLocation VersionLocation, bool IsOverflow);

    /// <summary>Whether the version that a put replaced went to the history.</summary>
    public bool IsInHistory(int putIndex) => _slotsByPutIndex[putIndex].VersionLocation == VersionLocation.InHistory;

    /// <summary>Whether the version that a put replaced is kept here.</summary>
    public bool IsBuffered(int putIndex) => _slotsByPutIndex[putIndex].VersionLocation == VersionLocation.Buffered;

    /// <summary>Whether the value of the version that a put replaced is in an overflow run.</summary>
    public bool IsOverflow(int putIndex) => _slotsByPutIndex[putIndex].IsOverflow;

    /// <summary>The version that a put replaced, as it is stored; empty when there was none.</summary>
    public ReadOnlySpan<byte> this[int putIndex] => _buffer.Bytes.AsSpan(_slotsByPutIndex[putIndex].Start, _slotsByPutIndex[putIndex].Length);

    /// <summary>Resets the state for a new batch with the given number of puts.</summary>
    public void BeginBatch(int putCount)
    {
        _usedBytes = 0;
        if (_slotsByPutIndex.Length < putCount || _slotsByPutIndex.Length > Math.Max(putCount, RetainedBytesMax / 16))
            _slotsByPutIndex = new PreviousVersionSlot[Math.Max(16, putCount)];
        _slotsByPutIndex.AsSpan(0, putCount).Clear();
    }

    /// <summary>Releases the buffer after all of the batch's changes are written.</summary>
    public void EndBatch() => _buffer.ResetToSmallBuffer();

    /// <summary>Whether there is room for another version. Small puts over large values can replace far more bytes than they write.</summary>
    public bool HasRoom(int bytes) => _usedBytes + bytes <= BytesMax;

    /// <summary>Stores the version that a put replaced.</summary>
    public void Add(int putIndex, in VersionRecord previousVersion)
    {
        int length = previousVersion.Write(_buffer.Reserve(_usedBytes, VersionRecord.HeaderBytesMax + previousVersion.Value.Length));
        _slotsByPutIndex[putIndex] = new PreviousVersionSlot(_usedBytes, length, VersionLocation.Buffered, previousVersion.IsValueOverflow);
        _usedBytes += length;
    }

    /// <summary>Records that the version that a put replaced was written to the history tree.</summary>
    public void MarkInHistory(int putIndex) => _slotsByPutIndex[putIndex] = new PreviousVersionSlot(0, 0, VersionLocation.InHistory, false);
}
