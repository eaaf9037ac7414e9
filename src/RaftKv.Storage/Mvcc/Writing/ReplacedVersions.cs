namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Keeps the versions that a batch's puts replace. The puts are applied in key order, but the changes that store these versions are written
/// afterwards in revision order. Only the writer uses this class.
/// </summary>
internal sealed class ReplacedVersions
{
    private const int BytesMax = 8 << 20;
    private const int BytesKept = 1 << 20;

    private readonly BatchMemory _memory = new();
    private Kept[] _kept = new Kept[16];
    private int _length;

    private enum State : byte
    {
        None,
        Here,
        InHistory,
    }

    private readonly record struct Kept(int Start, int Length, State State, bool IsRun);

    /// <summary>Whether the version that a put replaced went to the history.</summary>
    public bool IsInHistory(int put) => _kept[put].State == State.InHistory;

    /// <summary>Whether the version that a put replaced is kept here.</summary>
    public bool IsHere(int put) => _kept[put].State == State.Here;

    /// <summary>Whether the value of the version that a put replaced is in an overflow run.</summary>
    public bool IsRun(int put) => _kept[put].IsRun;

    /// <summary>The version that a put replaced, as it is stored; empty when there was none.</summary>
    public ReadOnlySpan<byte> this[int put] => _memory.Bytes.AsSpan(_kept[put].Start, _kept[put].Length);

    /// <summary>Resets the state for a new batch with the given number of puts.</summary>
    public void Begin(int puts)
    {
        _length = 0;
        if (_kept.Length < puts || _kept.Length > Math.Max(puts, BytesKept / 16))
            _kept = new Kept[Math.Max(16, puts)];
        _kept.AsSpan(0, puts).Clear();
    }

    /// <summary>Releases the buffer after all of the batch's changes are written.</summary>
    public void End() => _memory.Release();

    /// <summary>Whether there is room for another version. Small puts over large values can replace far more bytes than they write.</summary>
    public bool HasRoom(int bytes) => _length + bytes <= BytesMax;

    /// <summary>Stores the version that a put replaced.</summary>
    public void Keep(int put, in VersionRecord replaced)
    {
        int length = replaced.Write(_memory.Reserve(_length, VersionRecord.HeaderBytesMax + replaced.Value.Length));
        _kept[put] = new Kept(_length, length, State.Here, replaced.IsRun);
        _length += length;
    }

    /// <summary>Records that the version that a put replaced was written to the history tree.</summary>
    public void LeaveToHistory(int put) => _kept[put] = new Kept(0, 0, State.InHistory, false);
}
