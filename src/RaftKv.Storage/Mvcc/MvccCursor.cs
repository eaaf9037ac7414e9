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
    private readonly VersionReader _versions;
    private readonly BTreeCursor _cursor;
    private byte[] _copyBuffer = [];

    internal MvccCursor(VersionReader versions)
    {
        _versions = versions;
        _cursor = new BTreeCursor(versions.Reader.File, versions.Reader, versions.Trees[MvccTreeId.Keys].Root);
    }

    /// <summary>The key, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Key => _cursor.Key;

    /// <summary>The value. A small value points directly into its page, and a large one is read into the cursor.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            ReadOnlySpan<byte> storedBytes = GetStoredBytes(out bool isOverflow);
            return isOverflow ? ReadOverflow(VersionRecord.Parse(storedBytes, isOverflow)) : VersionRecord.ValueOf(storedBytes);
        }
    }

    /// <summary>The revision at which the key was created.</summary>
    public long CreateRevision => Record.CreateRevision;

    /// <summary>Revision of the newest put.</summary>
    public long ModRevision => Record.ModRevision;

    /// <summary>The number of puts since the key was created, starting at 1.</summary>
    public long Version => Record.Version;

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease => Record.LeaseId;

    private VersionRecord Record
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
        if (BufferedVersionLookup.EstimateBufferedKeyCount(_versions.Trees) == 0 || !TryCopyBufferedVersion(out ReadOnlySpan<byte> version))
            return _cursor.GetStoredBytes(out isOverflow);
        isOverflow = false;
        return version;
    }

    // Copies the key's waiting version, if it has one. A copy is needed because the cursor pins only its own leaf.
    private bool TryCopyBufferedVersion(out ReadOnlySpan<byte> version)
    {
        ReadOnlySpan<byte> key = _cursor.Key;
        _versions.Reader.Pin();
        try
        {
            if (!BufferedVersionLookup.TryGet(_versions.Reader, _versions.Trees, key, out version))
                return false;
            version.CopyTo(ScratchBuffer.EnsureCapacity(ref _copyBuffer, version.Length));
            version = _copyBuffer.AsSpan(0, version.Length);
            return true;
        }
        finally
        {
            _versions.Reader.Unpin();
        }
    }

    private Span<byte> ReadOverflow(scoped in VersionRecord record)
    {
        int length = checked((int)record.ValueLength);
        try
        {
            record.CopyValue(_versions.Reader, _versions.Trees, ScratchBuffer.EnsureCapacity(ref _copyBuffer, length));
            return _copyBuffer.AsSpan(0, length);
        }
        finally
        {
            _versions.Reader.Unpin();
        }
    }
}
