using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Iterates over the current keys of a read transaction, forward or backward, without copying values. The returned spans are valid until the cursor
/// moves or the transaction is used for something else.
/// </summary>
/// <remarks>
/// The cursor keeps its position, and pins one page in memory, for as long as its transaction is open. After a failed move, seek again.
/// </remarks>
public sealed class MvccCursor
{
    private readonly VersionReader _versionReader;
    private readonly BTreeCursor _cursor;
    private byte[] _copyBuffer = [];

    internal MvccCursor(VersionReader versionReader)
    {
        _versionReader = versionReader;
        _cursor = new BTreeCursor(versionReader.PageReader.File, versionReader.PageReader, versionReader.Trees[MvccTreeId.Keys].Root);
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
    public bool SeekAtLeast(ReadOnlySpan<byte> key) => _cursor.SeekAtLeast(key);

    /// <summary>Moves to the last key that is less than or equal to the given key.</summary>
    public bool SeekAtMost(ReadOnlySpan<byte> key) => _cursor.SeekAtMost(key);

    /// <summary>Moves to the first key.</summary>
    public bool SeekFirst() => _cursor.SeekFirst();

    /// <summary>Moves to the last key.</summary>
    public bool SeekLast() => _cursor.SeekLast();

    /// <summary>Moves to the next key. Returns false after the last key.</summary>
    public bool MoveNext() => _cursor.MoveNext();

    /// <summary>Moves to the previous key. Returns false before the first key.</summary>
    public bool MovePrevious() => _cursor.MovePrevious();

    private ReadOnlySpan<byte> GetStoredBytes(out bool isOverflow)
    {
        if (BufferedVersionLookup.EstimateBufferedKeyCount(_versionReader.Trees) == 0 || !TryCopyBufferedVersion(out ReadOnlySpan<byte> versionBytes))
            return _cursor.GetStoredBytes(out isOverflow);
        isOverflow = false;
        return versionBytes;
    }

    // Copies the key's buffered version, if it has one. A copy is needed because the cursor pins only its own leaf.
    private bool TryCopyBufferedVersion(out ReadOnlySpan<byte> versionBytes)
    {
        ReadOnlySpan<byte> key = _cursor.Key;
        _versionReader.PageReader.Pin();
        try
        {
            if (!BufferedVersionLookup.TryGet(_versionReader.PageReader, _versionReader.Trees, key, out versionBytes))
                return false;
            versionBytes.CopyTo(ScratchBuffer.EnsureCapacity(ref _copyBuffer, versionBytes.Length));
            versionBytes = _copyBuffer.AsSpan(0, versionBytes.Length);
            return true;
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
