using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Iterates over the current keys of a read transaction, forward or backward, without copying values. The returned spans are valid until the cursor
/// moves or the transaction is used for something else, such as another cursor.
/// </summary>
/// <remarks>
/// The cursor keeps its position, and pins one page in memory, for as long as its transaction is open. After a failed move, seek again.
/// </remarks>
public sealed class MvccCursor
{
    private readonly VersionReader _versionReader;
    private readonly BTreeCursor _cursor;
    private readonly bool _hasBufferedVersions;
    private byte[] _copyBuffer = [];
    private bool _needsBufferedLookup;
    private int _bufferedVersionLength;

    internal MvccCursor(VersionReader versionReader)
    {
        _versionReader = versionReader;
        _cursor = new BTreeCursor(versionReader.PageReader.File, versionReader.PageReader, versionReader.Trees[MvccTreeId.Keys].Root);
        _hasBufferedVersions = BufferedVersionLookup.EstimateBufferedKeyCount(versionReader.Trees) > 0;
    }

    /// <summary>The key, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Key => _cursor.Key;

    /// <summary>The value. A small value points directly into its page, and a large one is read into the cursor.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            ReadOnlySpan<byte> storedBytes = GetStoredBytes(out bool isOverflow);
            return isOverflow ? ReadOverflowValue(VersionRecord.Parse(storedBytes, isOverflow)) : VersionRecord.ValueOf(storedBytes);
        }
    }

    /// <summary>The revision at which the key was created.</summary>
    public long CreateRevision => CurrentRecord.CreateRevision;

    /// <summary>Revision of the newest put.</summary>
    public long ModRevision => CurrentRecord.ModRevision;

    /// <summary>The number of puts since the key was created, starting at 1.</summary>
    public long Version => CurrentRecord.Version;

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease => CurrentRecord.LeaseId;

    private VersionRecord CurrentRecord
    {
        get
        {
            ReadOnlySpan<byte> storedBytes = GetStoredBytes(out bool isOverflow);
            return VersionRecord.Parse(storedBytes, isOverflow);
        }
    }

    /// <summary>Moves to the first key that is greater than or equal to the given key.</summary>
    public bool SeekAtLeast(ReadOnlySpan<byte> key) => BeginMove().SeekAtLeast(key);

    /// <summary>Moves to the last key that is less than or equal to the given key.</summary>
    public bool SeekAtMost(ReadOnlySpan<byte> key) => BeginMove().SeekAtMost(key);

    /// <summary>Moves to the first key.</summary>
    public bool SeekFirst() => BeginMove().SeekFirst();

    /// <summary>Moves to the last key.</summary>
    public bool SeekLast() => BeginMove().SeekLast();

    /// <summary>Moves to the next key. Returns false after the last key.</summary>
    public bool MoveNext() => BeginMove().MoveNext();

    /// <summary>Moves to the previous key. Returns false before the first key.</summary>
    public bool MovePrevious() => BeginMove().MovePrevious();

    private BTreeCursor BeginMove()
    {
        _needsBufferedLookup = _hasBufferedVersions;
        return _cursor;
    }

    // The lookup unpins the leaf. It therefore runs only once at each position, before the caller has a span into that leaf.
    private ReadOnlySpan<byte> GetStoredBytes(out bool isOverflow)
    {
        if (_needsBufferedLookup)
        {
            _bufferedVersionLength = CopyBufferedVersion();
            _needsBufferedLookup = false;
        }
        if (_bufferedVersionLength == 0)
            return _cursor.GetStoredBytes(out isOverflow);
        _versionReader.PageReader.ThrowIfReleased();
        isOverflow = false;
        return _copyBuffer.AsSpan(0, _bufferedVersionLength);
    }

    // Returns the length of the key's buffered version, or 0 if it has none. A copy is needed because the cursor pins only its own leaf.
    private int CopyBufferedVersion()
    {
        ReadOnlySpan<byte> key = _cursor.Key;
        _versionReader.PageReader.Pin();
        try
        {
            if (!BufferedVersionLookup.TryGet(_versionReader.PageReader, _versionReader.Trees, key, out ReadOnlySpan<byte> versionBytes))
                return 0;
            versionBytes.CopyTo(ScratchBuffer.EnsureCapacity(ref _copyBuffer, versionBytes.Length));
            return versionBytes.Length;
        }
        finally
        {
            _versionReader.PageReader.Unpin();
        }
    }

    private Span<byte> ReadOverflowValue(scoped in VersionRecord record)
    {
        int length = checked((int)record.ValueLength);
        try
        {
            record.CopyValue(_versionReader.PageReader, _versionReader.Trees, ScratchBuffer.EnsureCapacity(ref _copyBuffer, length));
            return _copyBuffer.AsSpan(0, length);
        }
        finally
        {
            _versionReader.PageReader.Unpin();
        }
    }
}
