namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Keeps the versions that a batch's puts replace. The puts are applied in key order, but the changes that store these versions are written
/// afterwards in revision order. Only the writer uses this class.
/// </summary>
internal sealed class ReplacedVersions
{
    private const int BytesMax = 8 << 20;
    private const int RetainedBytesMax = 1 << 20;

    private readonly BatchMemory _memory = new();
    private Slot[] _slots = new Slot[16];
    private int _length;

    private enum State : byte
    {
        None,
        Buffered,
        InHistory,
    }

    private readonly record struct Slot(int Start, int Length, State State, bool IsRun);

    /// <summary>Whether the version that a put replaced went to the history.</summary>
    public bool IsInHistory(int put) => _slots[put].State == State.InHistory;

    /// <summary>Whether the version that a put replaced is kept here.</summary>
    public bool IsBuffered(int put) => _slots[put].State == State.Buffered;

    /// <summary>Whether the value of the version that a put replaced is in an overflow run.</summary>
    public bool IsRun(int put) => _slots[put].IsRun;

    /// <summary>The version that a put replaced, as it is stored; empty when there was none.</summary>
    public ReadOnlySpan<byte> this[int put] => _memory.Bytes.AsSpan(_slots[put].Start, _slots[put].Length);

    /// <summary>Resets the state for a new batch with the given number of puts.</summary>
    public void Begin(int puts)
    {
        _length = 0;
        if (_slots.Length < puts || _slots.Length > Math.Max(puts, RetainedBytesMax / 16))
            _slots = new Slot[Math.Max(16, puts)];
        _slots.AsSpan(0, puts).Clear();
    }

    /// <summary>Releases the buffer after all of the batch's changes are written.</summary>
    public void End() => _memory.Release();

    /// <summary>Whether there is room for another version. Small puts over large values can replace far more bytes than they write.</summary>
    public bool HasRoom(int bytes) => _length + bytes <= BytesMax;

    /// <summary>Stores the version that a put replaced.</summary>
    public void Add(int put, in VersionRecord replaced)
    {
        int length = replaced.Write(_memory.Reserve(_length, VersionRecord.HeaderBytesMax + replaced.Value.Length));
        _slots[put] = new Slot(_length, length, State.Buffered, replaced.IsRun);
        _length += length;
    }

    /// <summary>Records that the version that a put replaced was written to the history tree.</summary>
    public void MarkInHistory(int put) => _slots[put] = new Slot(0, 0, State.InHistory, false);
}
