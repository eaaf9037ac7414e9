namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Keeps the versions that a batch's puts replace. The puts are applied in key order, but the changes that store these versions are written
/// afterwards in revision order. Only the writer uses this class.
/// </summary>
internal sealed class PreviousVersionBuffer
{
    private const int BytesMax = 8 << 20;
    private const int RetainedBytesMax = 1 << 20;

    private readonly BatchBuffer _buffer = new();
    private Slot[] _slots = new Slot[16];
    private int _length;

    private enum State : byte
    {
        None,
        Buffered,
        InHistory,
    }

    private readonly record struct Slot(int Start, int Length, State State, bool IsOverflow);

    /// <summary>Whether the version that a put replaced went to the history.</summary>
    public bool IsInHistory(int putIndex) => _slots[putIndex].State == State.InHistory;

    /// <summary>Whether the version that a put replaced is kept here.</summary>
    public bool IsBuffered(int putIndex) => _slots[putIndex].State == State.Buffered;

    /// <summary>Whether the value of the version that a put replaced is in an overflow run.</summary>
    public bool IsOverflow(int putIndex) => _slots[putIndex].IsOverflow;

    /// <summary>The version that a put replaced, as it is stored; empty when there was none.</summary>
    public ReadOnlySpan<byte> this[int putIndex] => _buffer.Bytes.AsSpan(_slots[putIndex].Start, _slots[putIndex].Length);

    /// <summary>Resets the state for a new batch with the given number of puts.</summary>
    public void BeginBatch(int putCount)
    {
        _length = 0;
        if (_slots.Length < putCount || _slots.Length > Math.Max(putCount, RetainedBytesMax / 16))
            _slots = new Slot[Math.Max(16, putCount)];
        _slots.AsSpan(0, putCount).Clear();
    }

    /// <summary>Releases the buffer after all of the batch's changes are written.</summary>
    public void EndBatch() => _buffer.Release();

    /// <summary>Whether there is room for another version. Small puts over large values can replace far more bytes than they write.</summary>
    public bool HasRoom(int bytes) => _length + bytes <= BytesMax;

    /// <summary>Stores the version that a put replaced.</summary>
    public void Add(int putIndex, in VersionRecord previousVersion)
    {
        int length = previousVersion.Write(_buffer.Reserve(_length, VersionRecord.HeaderBytesMax + previousVersion.Value.Length));
        _slots[putIndex] = new Slot(_length, length, State.Buffered, previousVersion.IsOverflow);
        _length += length;
    }

    /// <summary>Records that the version that a put replaced was written to the history tree.</summary>
    public void MarkInHistory(int putIndex) => _slots[putIndex] = new Slot(0, 0, State.InHistory, false);
}
