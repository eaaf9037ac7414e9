using System.Buffers.Binary;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Iterates over the entries of a bucket in key order.</summary>
internal sealed class BoltCursor
{
    // A tree of 2^63 pages with two children per branch has this depth, so a deeper one is corrupt.
    private const int DepthMax = 64;

    private readonly BoltFile _file;
    private readonly List<PageOnPath> _pathFromRoot = [];
    private readonly byte[][] _pageBuffersByDepth = new byte[DepthMax][];
    private byte[] _keyBuffer = [];
    private int _keyLength = -1;
    private long _pageReadBudget;

    // A page on the cursor's path, or the inline leaf of a small bucket.
    private sealed class PageOnPath(byte[] bytes, int start, int length, long pageNumber, bool isLeaf, int elementCount)
    {
        public int ElementIndex { get; set; } = -1;

        public ReadOnlySpan<byte> Bytes => bytes.AsSpan(start, length);

        public long PageNumber => pageNumber;

        public bool IsLeaf => isLeaf;

        public int ElementCount => elementCount;
    }

    internal BoltCursor(BoltFile file) => (_file, _pageReadBudget) = (file, file.PageCount);

    internal BoltCursor(BoltFile file, long rootPage)
        : this(file) => Descend(rootPage);

    /// <summary>The current key.</summary>
    public ReadOnlySpan<byte> Key => _keyBuffer.AsSpan(0, _keyLength);

    /// <summary>The current value. It is valid until the cursor moves.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            (int start, int keyLength, int valueLength) = ReadLeafElement(_pathFromRoot[^1]);
            return _pathFromRoot[^1].Bytes.Slice(start + keyLength, valueLength);
        }
    }

    /// <summary>Moves to the next entry. Returns false at the end.</summary>
    /// <exception cref="EtcdFileException">The database is damaged.</exception>
    public bool MoveNext()
    {
        while (_pathFromRoot.Count > 0)
        {
            PageOnPath node = _pathFromRoot[^1];
            if (++node.ElementIndex >= node.ElementCount)
            {
                _pathFromRoot.RemoveAt(_pathFromRoot.Count - 1);
                continue;
            }
            if (!node.IsLeaf)
            {
                Descend(BinaryPrimitives.ReadInt64LittleEndian(CurrentElementHeader(node)[8..]));
                continue;
            }
            LoadKey(node);
            return true;
        }
        return false;
    }

    /// <summary>Opens a cursor on the bucket that the current entry refers to.</summary>
    internal BoltCursor OpenBucket()
    {
        PageOnPath node = _pathFromRoot[^1];
        ReadOnlySpan<byte> value = Value;
        if ((BinaryPrimitives.ReadUInt32LittleEndian(CurrentElementHeader(node)) & BoltFormat.BucketElementFlag) == 0
            || value.Length < BoltFormat.BucketHeaderBytes)
            throw _file.CreateDamagedPageError(node.PageNumber, "has an entry that should be a bucket but is not");
        long rootPage = BinaryPrimitives.ReadInt64LittleEndian(value);
        if (rootPage != 0)
            return new BoltCursor(_file, rootPage);
        // A small bucket is stored inline: its page is part of the value.
        BoltCursor inlineBucketCursor = new(_file);
        byte[] page = value[BoltFormat.BucketHeaderBytes..].ToArray();
        inlineBucketCursor._pathFromRoot.Add(inlineBucketCursor.ParsePage(page, page.Length, node.PageNumber));
        return inlineBucketCursor;
    }

    private void Descend(long pageNumber)
    {
        if (_pathFromRoot.Count == DepthMax)
            throw _file.CreateDamagedPageError(pageNumber, "exceeds the maximum tree depth");
        byte[] buffer = _pageBuffersByDepth[_pathFromRoot.Count] ?? [];
        int length = _file.ReadPageWithOverflow(pageNumber, ref buffer);
        _pageBuffersByDepth[_pathFromRoot.Count] = buffer;
        _pageReadBudget -= length / _file.PageBytes;
        if (_pageReadBudget < 0)
            throw _file.CreateDamagedPageError(pageNumber, "is referenced twice");
        _pathFromRoot.Add(ParsePage(buffer, length, pageNumber));
    }

    private PageOnPath ParsePage(byte[] bytes, int length, long pageNumber)
    {
        ushort kind = length < BoltFormat.PageHeaderBytes ? (ushort)0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(8));
        int elementCount = kind == 0 ? 0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(10));
        if (kind is not (BoltFormat.LeafPageFlag or BoltFormat.BranchPageFlag))
            throw _file.CreateDamagedPageError(pageNumber, "is neither a leaf nor a branch");
        if (BoltFormat.PageHeaderBytes + (elementCount * BoltFormat.ElementHeaderBytes) > length
            || (elementCount == 0 && kind == BoltFormat.BranchPageFlag))
            throw _file.CreateDamagedPageError(pageNumber, $"has an invalid entry count of {elementCount}");
        return new PageOnPath(bytes, 0, length, pageNumber, kind == BoltFormat.LeafPageFlag, elementCount);
    }

    private void LoadKey(PageOnPath node)
    {
        (int start, int keyLength, _) = ReadLeafElement(node);
        ReadOnlySpan<byte> key = node.Bytes.Slice(start, keyLength);
        if (_keyLength >= 0 && key.SequenceCompareTo(Key) <= 0)
            throw _file.CreateDamagedPageError(node.PageNumber, "has keys that are not in order");
        if (_keyBuffer.Length < keyLength)
            _keyBuffer = new byte[Math.Max(64, 2 * keyLength)];
        key.CopyTo(_keyBuffer);
        _keyLength = keyLength;
    }

    private static ReadOnlySpan<byte> CurrentElementHeader(PageOnPath node) =>
        node.Bytes.Slice(BoltFormat.PageHeaderBytes + (node.ElementIndex * BoltFormat.ElementHeaderBytes), BoltFormat.ElementHeaderBytes);

    // Returns the offset of the current key in its page, and the lengths of the key and the value.
    private (int Start, int KeyLength, int ValueLength) ReadLeafElement(PageOnPath node)
    {
        ReadOnlySpan<byte> element = CurrentElementHeader(node);
        long start = BoltFormat.PageHeaderBytes + (node.ElementIndex * BoltFormat.ElementHeaderBytes)
            + (long)BinaryPrimitives.ReadUInt32LittleEndian(element[4..]);
        long keyLength = BinaryPrimitives.ReadUInt32LittleEndian(element[8..]);
        long valueLength = BinaryPrimitives.ReadUInt32LittleEndian(element[12..]);
        if (start + keyLength + valueLength > node.Bytes.Length)
            throw _file.CreateDamagedPageError(node.PageNumber, $"has an entry, number {node.ElementIndex}, that extends past the end of the page");
        return ((int)start, (int)keyLength, (int)valueLength);
    }
}
