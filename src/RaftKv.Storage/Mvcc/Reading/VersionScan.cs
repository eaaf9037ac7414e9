using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>The versions a range had at one revision, in key order.</summary>
/// <remarks>
/// At the newest revision, this scans the keys tree. At a past revision, it merges the keys tree and the history tree, and looks up the past version
/// of each key that was changed or deleted since.
/// </remarks>
internal sealed class VersionScan
{
    private readonly PageReader _reader;
    private readonly KeyInterval _interval;
    private readonly long _revision;
    private readonly TreeCursor _keys;
    private readonly BufferedKeyCursor? _buffered;
    private readonly TreeCursor? _history;
    private readonly VersionFinder? _finder;
    private byte[] _candidate = new byte[64];
    private byte[] _historyKey = [];
    private byte[] _record = [];
    private int _recordLength;
    private bool _recordIsRun;
    private bool _isFromKeysTree;
    private bool _started;
    private bool _advanceKeys;
    private int _keyLength;

    public VersionScan(VersionReader versions, KeyInterval interval, long revision)
    {
        _reader = versions.Reader;
        _interval = interval;
        _revision = revision;
        _keys = new TreeCursor(_reader, versions.Trees[MvccTree.Keys].Root);
        if (BufferedVersion.Count(versions.Trees) > 0)
            _buffered = new BufferedKeyCursor(versions);
        if (revision >= versions.Revision)
            return;
        _history = new TreeCursor(_reader, versions.Trees[MvccTree.History].Root);
        _finder = new VersionFinder(versions);
    }

    /// <summary>The current key.</summary>
    public ReadOnlySpan<byte> Key => _candidate.AsSpan(0, _keyLength);

    /// <summary>The current version. It is valid until the scan moves or another operation begins.</summary>
    public VersionRecord Record => VersionRecord.Parse(GetStoredBytes(out bool isRun), isRun);

    /// <summary>Returns the current version's stored bytes, and whether its value is in an overflow run.</summary>
    public ReadOnlySpan<byte> GetStoredBytes(out bool isRun)
    {
        isRun = _recordIsRun;
        return _isFromKeysTree ? Newest(out isRun) : _record.AsSpan(0, _recordLength);
    }

    public bool MoveNext() => _history is null ? MoveNewest() : MoveOlder(_history);

    /// <summary>Counts the versions not yet seen, one by one.</summary>
    public long CountRemaining()
    {
        long count = 0;
        while (MoveNext())
            count++;
        return count;
    }

    // Returns the newest version of the key at the keys cursor.
    private ReadOnlySpan<byte> Newest(out bool isRun)
    {
        isRun = false;
        if (_buffered is not null && _buffered.AdvanceTo(Key))
            return _buffered.Version;
        NodePage leaf = _keys.Entry(out int index);
        isRun = (leaf.ValueInfo(index) & NodePage.RunFlag) != 0;
        return leaf.Value(index);
    }

    private bool MoveNewest()
    {
        bool found = _started ? _keys.MoveNext() : _keys.SeekAtLeast(_interval.Start.Span);
        _started = true;
        if (!found)
            return false;
        _isFromKeysTree = true;
        _keyLength = Copy(_keys, ref _candidate);
        return _interval.EndsAfter(Key);
    }

    private bool MoveOlder(TreeCursor history)
    {
        if (!_started)
            Start(history);
        _started = true;
        while (NextCandidate(history, out bool inKeys))
        {
            _reader.Pin();
            if (TryLoadVersion(_finder!, inKeys))
                return true;
        }
        return false;
    }

    private void Start(TreeCursor history)
    {
        _keys.SeekAtLeast(_interval.Start.Span);
        int length = WriteGrouped(_interval.Start.Span);
        history.SeekAtLeast(_historyKey.AsSpan(0, length));
    }

    // Selects the smaller of the two cursors' keys. The history cursor skips that key's entries now, and the keys cursor advances on the next call.
    private bool NextCandidate(TreeCursor history, out bool inKeys)
    {
        inKeys = _keys.IsValid;
        if (_started && _advanceKeys)
        {
            _advanceKeys = false;
            inKeys = _keys.MoveNext();
        }
        if (inKeys)
            _keyLength = Copy(_keys, ref _candidate);
        if (history.IsValid)
        {
            int length = Copy(history, ref _historyKey);
            Span<byte> old = stackalloc byte[length];
            old = old[..HistoryKey.ReadKey(_historyKey.AsSpan(0, length), old)];
            int order = inKeys ? old.SequenceCompareTo(Key) : -1;
            if (order < 0)
            {
                Scratch.Reserve(ref _candidate, old.Length);
                old.CopyTo(_candidate);
                _keyLength = old.Length;
                inKeys = false;
            }
            if (order <= 0)
                history.SeekAtLeast(AfterGroup());
        }
        else if (!inKeys)
        {
            return false;
        }
        _advanceKeys = inKeys;
        return _interval.EndsAfter(Key);
    }

    private ReadOnlySpan<byte> AfterGroup()
    {
        int length = WriteGrouped(Key);
        HistoryKey.WriteSuffix(_historyKey.AsSpan(length), long.MaxValue, int.MaxValue);
        return _historyKey.AsSpan(0, length + HistoryKey.SuffixBytes);
    }

    private bool TryLoadVersion(VersionFinder finder, bool inKeys)
    {
        (long Revision, int Order)? newest = null;
        if (inKeys)
        {
            VersionRecord record = VersionRecord.Parse(Newest(out bool isRun), isRun);
            if (record.ModRevision <= _revision)
                return SetCurrent(record);
            newest = record.Position;
        }
        return finder.TryFindBefore(Key, newest, (_revision, int.MaxValue), out VersionRecord older) && !older.IsDeletion && SetCurrent(older);
    }

    // Encodes a key for the history tree, and leaves room for the suffix.
    private int WriteGrouped(ReadOnlySpan<byte> key)
    {
        Scratch.Reserve(ref _historyKey, HistoryKey.Length(key.Length));
        return HistoryKey.WriteGrouped(_historyKey, key);
    }

    private static unsafe int Copy(TreeCursor cursor, ref byte[] buffer)
    {
        NodePage leaf = cursor.Entry(out int index);
        int length = leaf.KeyLength(index);
        fixed (byte* key = Scratch.Reserve(ref buffer, length))
        {
            if (leaf.IsLongKey(index))
                return cursor.CopyKey(buffer);
            ShortCopy.Copy(leaf.Start + leaf.PrefixOffset, key, leaf.PrefixLength);
            ShortCopy.Copy(leaf.Start + leaf.CellOffset(index) + NodePage.LeafCellBytes, key + leaf.PrefixLength, length - leaf.PrefixLength);
        }
        return length;
    }

    private bool SetCurrent(in VersionRecord record)
    {
        Scratch.Reserve(ref _record, VersionRecord.HeaderBytesMax + record.Value.Length);
        _recordLength = record.Write(_record);
        _recordIsRun = record.IsRun;
        _isFromKeysTree = false;
        return true;
    }
}
