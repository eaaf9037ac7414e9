using System.Buffers.Binary;
using System.ComponentModel;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Iterates over the entries of a bucket in key order.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class BoltCursor
{
    // A tree of 2^63 pages with two children per branch has this depth, so a deeper one is corrupt.
    private const int DepthMax = 64;

    private readonly BoltFile _file;
    private readonly List<Node> _path = [];
    private readonly byte[][] _buffers = new byte[DepthMax][];
    private byte[] _keyBuffer = [];
    private int _keyLength = -1;
    private long _pageReadBudget;

    // A page on the cursor's path, or the inline leaf of a small bucket.
    private sealed class Node(byte[] bytes, int start, int length, long pageNumber, bool isLeaf, int count)
    {
        public int ElementIndex { get; set; } = -1;

        public ReadOnlySpan<byte> Bytes => bytes.AsSpan(start, length);

        public long PageNumber => pageNumber;

        public bool IsLeaf => isLeaf;

        public int Count => count;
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
            (int start, int keyLength, int valueLength) = ReadLeafElement(_path[^1]);
            return _path[^1].Bytes.Slice(start + keyLength, valueLength);
        }
    }

    /// <summary>Moves to the next entry. Returns false at the end.</summary>
    /// <exception cref="EtcdFileException">The database is damaged.</exception>
    public bool MoveNext()
    {
        while (_path.Count > 0)
        {
            Node node = _path[^1];
            if (++node.ElementIndex >= node.Count)
            {
                _path.RemoveAt(_path.Count - 1);
                continue;
            }
            if (!node.IsLeaf)
            {
                Descend(BinaryPrimitives.ReadInt64LittleEndian(CurrentElement(node)[8..]));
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
        Node node = _path[^1];
        ReadOnlySpan<byte> value = Value;
        if ((BinaryPrimitives.ReadUInt32LittleEndian(CurrentElement(node)) & BoltFormat.BucketElementFlag) == 0
            || value.Length < BoltFormat.BucketHeaderBytes)
            throw _file.DamagedError(node.PageNumber, "has an entry that should be a bucket but is not");
        long rootPage = BinaryPrimitives.ReadInt64LittleEndian(value);
        if (rootPage != 0)
            return new BoltCursor(_file, rootPage);
        // A small bucket is stored inline: its page is part of the value.
        BoltCursor inlineBucket = new(_file);
        byte[] page = value[BoltFormat.BucketHeaderBytes..].ToArray();
        inlineBucket._path.Add(inlineBucket.ParseNode(page, page.Length, node.PageNumber));
        return inlineBucket;
    }

    private void Descend(long pageNumber)
    {
        if (_path.Count == DepthMax)
            throw _file.DamagedError(pageNumber, "exceeds the maximum tree depth");
        byte[] buffer = _buffers[_path.Count] ?? [];
        int length = _file.ReadPage(pageNumber, ref buffer);
        _buffers[_path.Count] = buffer;
        _pageReadBudget -= length / _file.PageBytes;
        if (_pageReadBudget < 0)
            throw _file.DamagedError(pageNumber, "is referenced twice");
        _path.Add(ParseNode(buffer, length, pageNumber));
    }

    private Node ParseNode(byte[] bytes, int length, long pageNumber)
    {
        ushort kind = length < BoltFormat.HeaderBytes ? (ushort)0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(8));
        int count = kind == 0 ? 0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(10));
        if (kind is not (BoltFormat.LeafPageFlag or BoltFormat.BranchPageFlag))
            throw _file.DamagedError(pageNumber, "is neither a leaf nor a branch");
        if (BoltFormat.HeaderBytes + (count * BoltFormat.ElementBytes) > length || (count == 0 && kind == BoltFormat.BranchPageFlag))
            throw _file.DamagedError(pageNumber, $"has an invalid entry count of {count}");
        return new Node(bytes, 0, length, pageNumber, kind == BoltFormat.LeafPageFlag, count);
    }

    private void LoadKey(Node node)
    {
        (int start, int keyLength, _) = ReadLeafElement(node);
        ReadOnlySpan<byte> key = node.Bytes.Slice(start, keyLength);
        if (_keyLength >= 0 && key.SequenceCompareTo(Key) <= 0)
            throw _file.DamagedError(node.PageNumber, "has keys that are not in order");
        if (_keyBuffer.Length < keyLength)
            _keyBuffer = new byte[Math.Max(64, 2 * keyLength)];
        key.CopyTo(_keyBuffer);
        _keyLength = keyLength;
    }

    private static ReadOnlySpan<byte> CurrentElement(Node node) =>
        node.Bytes.Slice(BoltFormat.HeaderBytes + (node.ElementIndex * BoltFormat.ElementBytes), BoltFormat.ElementBytes);

    // Returns the offset of the current key in its page, and the lengths of the key and the value.
    private (int Start, int KeyLength, int ValueLength) ReadLeafElement(Node node)
    {
        ReadOnlySpan<byte> element = CurrentElement(node);
        long start = BoltFormat.HeaderBytes + (node.ElementIndex * BoltFormat.ElementBytes)
            + (long)BinaryPrimitives.ReadUInt32LittleEndian(element[4..]);
        long keyLength = BinaryPrimitives.ReadUInt32LittleEndian(element[8..]);
        long valueLength = BinaryPrimitives.ReadUInt32LittleEndian(element[12..]);
        if (start + keyLength + valueLength > node.Bytes.Length)
            throw _file.DamagedError(node.PageNumber, $"has an entry, number {node.ElementIndex}, that extends past the end of the page");
        return ((int)start, (int)keyLength, (int)valueLength);
    }
}
