using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Iterates over a read transaction in key order, forward or backward. The returned spans are valid until the cursor moves or the transaction is used
/// for something else.
/// </summary>
/// <remarks>
/// The cursor keeps its position, and pins one page in memory, for as long as its transaction is open. After a failed move, seek again.
/// </remarks>
public sealed class BTreeCursor
{
    private readonly PageFile _file;
    private readonly PageReader _reader;
    private readonly TreeCursor _cursor;
    private byte[] _keyBuffer = new byte[64];
    private byte[] _valueBuffer = [];

    internal BTreeCursor(PageFile file, PageReader reader, PagePointer root)
    {
        _file = file;
        _reader = reader;
        _cursor = new TreeCursor(reader, root);
    }

    /// <summary>The key, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Key
    {
        get
        {
            NodePage page = GetCurrentLeaf(out int index);
            int length = page.KeyLength(index);
            page.CopyKey(index, _file, ScratchBuffer.EnsureCapacity(ref _keyBuffer, length));
            return _keyBuffer.AsSpan(0, length);
        }
    }

    /// <summary>The value. A small value points directly into its page, and a large one is read into the cursor.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            NodePage page = GetCurrentLeaf(out int index);
            ReadOnlySpan<byte> value = page.Value(index);
            return (page.ValueLengthAndFlag(index) & NodePage.ValueOverflowFlag) == 0 ? value : ReadOverflow(value);
        }
    }

    /// <summary>The value as it is stored: when <paramref name="isOverflow"/>, it ends with a <see cref="OverflowReference"/>.</summary>
    internal ReadOnlySpan<byte> GetStoredBytes(out bool isOverflow)
    {
        NodePage page = GetCurrentLeaf(out int index);
        isOverflow = (page.ValueLengthAndFlag(index) & NodePage.ValueOverflowFlag) != 0;
        return page.Value(index);
    }

    /// <summary>Moves to the first key that is greater than or equal to the given key.</summary>
    public bool SeekAtLeast(ReadOnlySpan<byte> key)
    {
        _reader.Pin();
        try
        {
            bool hasEntry = _cursor.SeekAtLeast(key);
            _cursor.PrefetchNext();
            return UnpinAllButCurrentLeaf(hasEntry);
        }
        catch
        {
            _reader.Unpin();
            throw;
        }
    }

    /// <summary>Moves to the last key that is less than or equal to the given key.</summary>
    public bool SeekAtMost(ReadOnlySpan<byte> key)
    {
        _reader.Pin();
        try
        {
            return UnpinAllButCurrentLeaf(_cursor.SeekAtMost(key));
        }
        catch
        {
            _reader.Unpin();
            throw;
        }
    }

    /// <summary>Moves to the first key.</summary>
    public bool SeekFirst()
    {
        _reader.Pin();
        return UnpinAllButCurrentLeaf(_cursor.SeekFirst());
    }

    /// <summary>Moves to the last key.</summary>
    public bool SeekLast()
    {
        _reader.Pin();
        return UnpinAllButCurrentLeaf(_cursor.SeekLast());
    }

    /// <summary>Moves to the next key. Returns false after the last key.</summary>
    public bool MoveNext()
    {
        int stampBeforeMove = _reader.AddressValidityStamp;
        bool hasEntry = _cursor.MoveNext();
        return _reader.AddressValidityStamp == stampBeforeMove ? hasEntry : UnpinAllButCurrentLeaf(hasEntry);
    }

    /// <summary>Moves to the previous key. Returns false before the first key.</summary>
    public bool MovePrevious()
    {
        int stampBeforeMove = _reader.AddressValidityStamp;
        bool hasEntry = _cursor.MovePrevious();
        return _reader.AddressValidityStamp == stampBeforeMove ? hasEntry : UnpinAllButCurrentLeaf(hasEntry);
    }

    private NodePage GetCurrentLeaf(out int index)
    {
        if (_cursor.IsLeafPinned)
            return _cursor.GetCurrentLeaf(out index);
        if (!_cursor.IsValid)
            throw new InvalidOperationException("The cursor is not positioned on an entry.");
        _reader.Pin();
        _cursor.UnpinAllButCurrentLeaf();
        return _cursor.GetCurrentLeaf(out index);
    }

    // Ends the access of a move, and keeps the current entry's page pinned.
    private bool UnpinAllButCurrentLeaf(bool hasEntry)
    {
        if (hasEntry)
            _cursor.UnpinAllButCurrentLeaf();
        else
            _reader.Unpin();
        return hasEntry;
    }

    private ReadOnlySpan<byte> ReadOverflow(ReadOnlySpan<byte> reference)
    {
        int length = TreeValueReader.UncompressedLength(reference, isOverflow: true);
        if (_valueBuffer.Length < length)
            _valueBuffer = new byte[length];
        _file.ReadOverflow(OverflowReference.ReadFromEnd(reference), _valueBuffer);
        return _valueBuffer.AsSpan(0, length);
    }
}
