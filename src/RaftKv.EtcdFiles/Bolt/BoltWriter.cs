using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Writes an etcd database (bbolt) sequentially. Each bucket is a B+tree that is built bottom-up from sorted entries.</summary>
/// <remarks>
/// The meta pages come first, but refer to pages at the end. So writing takes two passes over the same entries: <see cref="Measure"/> computes the
/// layout, and <see cref="Write"/> writes the file.
/// </remarks>
internal sealed class BoltWriter : IBoltEntrySink, IDisposable
{
    /// <summary>The size of a page.</summary>
    public const int PageBytes = 4096;

    private const int BufferBytes = 1 << 20;

    private static readonly byte[] _zeros = new byte[PageBytes];

    private readonly Stream? _output;
    private readonly IncrementalHash? _digest;
    private readonly byte[] _buffer = [];
    private readonly List<(byte[] Name, long Root)> _buckets = [];
    private readonly List<(int KeyLength, int ValueLength)> _currentLeafEntries = [];
    private readonly List<ChildPageReference> _leaves = [];
    private readonly byte[] _leafHeader = new byte[PageBytes];
    private byte[] _leafData = new byte[PageBytes];

    // The first key of each leaf, concatenated. Separate arrays would mean millions of objects.
    private byte[] _firstKeysOfLeaves = new byte[PageBytes];
    private int _firstKeysUsedBytes;
    private int _currentLeafFirstKeyOffset;
    private byte[] _bucketName = [];
    private int _leafDataLength;
    private int _bufferedBytes;
    private long _nextPageNumber = 2;

    // A page, and the location of its first key in _firstKeysOfLeaves.
    private readonly record struct ChildPageReference(int KeyOffset, int KeyLength, long PageNumber);

    private BoltWriter(Stream? output, BoltLayout layout)
    {
        _output = output;
        if (output is null)
            return;
        _buffer = new byte[BufferBytes];
        _digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        WriteMetaPage(0, 2, layout);
        WriteMetaPage(1, 1, layout);
    }

    /// <summary>Whether this is the measuring pass, in which <see cref="AddEntryByValueLength"/> can replace <see cref="Add"/>.</summary>
    internal bool IsSizeMeasuringPass => _output is null;

    /// <summary>Computes the layout of a database without writing it.</summary>
    /// <param name="fill">Adds all buckets.</param>
    public static BoltLayout Measure(Action<BoltWriter> fill)
    {
        ArgumentNullException.ThrowIfNull(fill);
        using BoltWriter writer = new(null, default);
        fill(writer);
        return writer.Complete();
    }

    /// <summary>Writes a database.</summary>
    /// <param name="output">The stream to write to. It need not be seekable.</param>
    /// <param name="layout">What <see cref="Measure"/> returned.</param>
    /// <param name="fill">Adds all buckets, with the same entries as in the measuring pass.</param>
    /// <returns>The SHA-256 of the database. Appending it to the database makes a snapshot.</returns>
    /// <exception cref="InvalidOperationException">The content differs from the measured one, so the output is invalid.</exception>
    public static byte[] Write(Stream output, BoltLayout layout, Action<BoltWriter> fill)
    {
        ArgumentNullException.ThrowIfNull(output);
        ArgumentNullException.ThrowIfNull(fill);
        using BoltWriter writer = new(output, layout);
        fill(writer);
        if (writer.Complete() != layout)
            throw new InvalidOperationException("The database content changed after its size was calculated and before it was written.");
        writer.FlushBuffer();
        return writer._digest!.GetHashAndReset();
    }

    /// <summary>Begins a bucket. Add buckets in name order.</summary>
    public void BeginBucket(string name) => _bucketName = Encoding.ASCII.GetBytes(name);

    /// <summary>Adds an entry to the current bucket. Add entries in key order.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        BeginEntry(key, value.Length);
        if (_output is not null)
        {
            if (_leafData.Length < _leafDataLength + key.Length + value.Length)
                Array.Resize(ref _leafData, Math.Max(2 * _leafData.Length, _leafDataLength + key.Length + value.Length));
            key.CopyTo(_leafData.AsSpan(_leafDataLength));
            value.CopyTo(_leafData.AsSpan(_leafDataLength + key.Length));
        }
        _leafDataLength += key.Length + value.Length;
    }

    /// <summary>Adds an entry given only its value's length. Use it only in the measuring pass.</summary>
    internal void AddEntryByValueLength(ReadOnlySpan<byte> key, int valueLength)
    {
        BeginEntry(key, valueLength);
        _leafDataLength += key.Length + valueLength;
    }

    /// <summary>Ends a bucket.</summary>
    public void EndBucket()
    {
        if (_currentLeafEntries.Count > 0 || _leaves.Count == 0)
            EndLeaf(0);
        _buckets.Add((_bucketName, WriteBranchesUpToRoot()));
    }

    /// <summary>Adds a bucket without entries.</summary>
    public void AddEmptyBucket(string name)
    {
        BeginBucket(name);
        EndBucket();
    }

    /// <summary>Releases the writer's resources.</summary>
    public void Dispose() => _digest?.Dispose();

    private BoltLayout Complete()
    {
        Span<byte> value = stackalloc byte[BoltFormat.BucketHeaderBytes];
        value.Clear();
        foreach ((byte[] name, long root) in _buckets)
        {
            // A bucket's value is its root page, followed by a sequence number that etcd does not use.
            BinaryPrimitives.WriteInt64LittleEndian(value, root);
            Add(name, value);
        }
        EndLeaf(BoltFormat.BucketElementFlag);
        long rootPage = WriteBranchesUpToRoot();
        return new BoltLayout(rootPage, _nextPageNumber);
    }

    private void BeginEntry(ReadOnlySpan<byte> key, int valueLength)
    {
        if (_currentLeafEntries.Count > 0 && CurrentLeafBytes() + BoltFormat.ElementHeaderBytes + key.Length + valueLength > PageBytes)
            EndLeaf(0);
        if (_currentLeafEntries.Count == 0)
            RecordFirstKey(key);
        _currentLeafEntries.Add((key.Length, valueLength));
    }

    private int CurrentLeafBytes() => BoltFormat.PageHeaderBytes + (_currentLeafEntries.Count * BoltFormat.ElementHeaderBytes) + _leafDataLength;

    private void EndLeaf(uint elementFlags)
    {
        (int firstKeyOffset, int firstKeyLength) = _currentLeafEntries.Count == 0
            ? (0, 0)
            : (_currentLeafFirstKeyOffset, _currentLeafEntries[0].KeyLength);
        int length = CurrentLeafBytes();
        if (_output is null)
        {
            _leaves.Add(new ChildPageReference(firstKeyOffset, firstKeyLength, AllocatePages(length)));
        }
        else
        {
            // _leafHeader is large enough: a leaf with several entries never exceeds one page.
            Span<byte> leafHeader = _leafHeader.AsSpan(0, length - _leafDataLength);
            int pageCount = PageCountFor(length);
            BoltFormat.WriteHeader(leafHeader, _nextPageNumber, BoltFormat.LeafPageFlag, _currentLeafEntries.Count, pageCount - 1);
            int dataOffset = leafHeader.Length;
            for (int index = 0; index < _currentLeafEntries.Count; index++)
            {
                int offset = BoltFormat.PageHeaderBytes + (index * BoltFormat.ElementHeaderBytes);
                Span<byte> element = leafHeader[offset..];
                BinaryPrimitives.WriteUInt32LittleEndian(element, elementFlags);
                BinaryPrimitives.WriteInt32LittleEndian(element[4..], dataOffset - offset);
                BinaryPrimitives.WriteInt32LittleEndian(element[8..], _currentLeafEntries[index].KeyLength);
                BinaryPrimitives.WriteInt32LittleEndian(element[12..], _currentLeafEntries[index].ValueLength);
                dataOffset += _currentLeafEntries[index].KeyLength + _currentLeafEntries[index].ValueLength;
            }
            WriteBytes(leafHeader);
            WriteBytes(_leafData.AsSpan(0, _leafDataLength));
            WriteZeros((pageCount * PageBytes) - length);
            _leaves.Add(new ChildPageReference(firstKeyOffset, firstKeyLength, AllocatePages(length)));
        }
        _currentLeafEntries.Clear();
        _leafDataLength = 0;
    }

    private void RecordFirstKey(ReadOnlySpan<byte> key)
    {
        if (_firstKeysOfLeaves.Length < _firstKeysUsedBytes + key.Length)
            Array.Resize(ref _firstKeysOfLeaves, Math.Max(2 * _firstKeysOfLeaves.Length, _firstKeysUsedBytes + key.Length));
        key.CopyTo(_firstKeysOfLeaves.AsSpan(_firstKeysUsedBytes));
        _currentLeafFirstKeyOffset = _firstKeysUsedBytes;
        _firstKeysUsedBytes += key.Length;
    }

    // Adds levels of branch pages until only the root remains.
    private long WriteBranchesUpToRoot()
    {
        List<ChildPageReference> levelPages = [.. _leaves];
        _leaves.Clear();
        while (levelPages.Count > 1)
        {
            List<ChildPageReference> parents = [];
            for (int index = 0; index < levelPages.Count;)
            {
                int count = ChildCountForNextBranch(levelPages, index);
                parents.Add(levelPages[index] with { PageNumber = WriteBranch(CollectionsMarshal.AsSpan(levelPages).Slice(index, count)) });
                index += count;
            }
            levelPages = parents;
        }
        _firstKeysUsedBytes = 0;
        return levelPages[0].PageNumber;
    }

    // Returns the number of children for the next branch page. Every page gets at least two, including the last.
    private static int ChildCountForNextBranch(List<ChildPageReference> levelPages, int startIndex)
    {
        int bytes = BoltFormat.PageHeaderBytes;
        int count = 0;
        while (startIndex + count < levelPages.Count)
        {
            bytes += BoltFormat.ElementHeaderBytes + levelPages[startIndex + count].KeyLength;
            if (bytes > PageBytes && count >= 2)
                break;
            count++;
        }
        int remainingChildren = levelPages.Count - startIndex - count;
        return remainingChildren == 1 ? (count > 2 ? count - 1 : count + 1) : count;
    }

    private long WriteBranch(ReadOnlySpan<ChildPageReference> children)
    {
        int length = BoltFormat.PageHeaderBytes;
        foreach (ChildPageReference child in children)
            length += BoltFormat.ElementHeaderBytes + child.KeyLength;
        if (_output is not null)
        {
            byte[] page = new byte[PageCountFor(length) * PageBytes];
            BoltFormat.WriteHeader(page, _nextPageNumber, BoltFormat.BranchPageFlag, children.Length, PageCountFor(length) - 1);
            int dataOffset = BoltFormat.PageHeaderBytes + (children.Length * BoltFormat.ElementHeaderBytes);
            for (int index = 0; index < children.Length; index++)
            {
                ChildPageReference child = children[index];
                int offset = BoltFormat.PageHeaderBytes + (index * BoltFormat.ElementHeaderBytes);
                BinaryPrimitives.WriteInt32LittleEndian(page.AsSpan(offset), dataOffset - offset);
                BinaryPrimitives.WriteInt32LittleEndian(page.AsSpan(offset + 4), child.KeyLength);
                BinaryPrimitives.WriteInt64LittleEndian(page.AsSpan(offset + 8), child.PageNumber);
                _firstKeysOfLeaves.AsSpan(child.KeyOffset, child.KeyLength).CopyTo(page.AsSpan(dataOffset));
                dataOffset += child.KeyLength;
            }
            WriteBytes(page);
        }
        return AllocatePages(length);
    }

    private static int PageCountFor(int length) => (int)(((long)length + PageBytes - 1) / PageBytes);

    private long AllocatePages(int byteCount)
    {
        long pageNumber = _nextPageNumber;
        _nextPageNumber += PageCountFor(byteCount);
        return pageNumber;
    }

    private void WriteMetaPage(int pageNumber, long transactionId, BoltLayout layout)
    {
        byte[] page = new byte[PageBytes];
        BoltFormat.WriteHeader(page, pageNumber, BoltFormat.MetaPageFlag, 0, 0);
        Span<byte> meta = page.AsSpan(BoltFormat.PageHeaderBytes, BoltFormat.MetaRecordBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(meta, BoltFormat.Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], BoltFormat.Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], PageBytes);
        BinaryPrimitives.WriteInt64LittleEndian(meta[16..], layout.Root);
        // The database has no free pages, so it has no freelist.
        BinaryPrimitives.WriteInt64LittleEndian(meta[32..], -1);
        BinaryPrimitives.WriteInt64LittleEndian(meta[40..], layout.Pages);
        BinaryPrimitives.WriteInt64LittleEndian(meta[48..], transactionId);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[56..], BoltFormat.Checksum(meta));
        WriteBytes(page);
    }

    private void WriteZeros(int count) => WriteBytes(_zeros.AsSpan(0, count));

    private void WriteBytes(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int count = Math.Min(bytes.Length, _buffer.Length - _bufferedBytes);
            bytes[..count].CopyTo(_buffer.AsSpan(_bufferedBytes));
            _bufferedBytes += count;
            bytes = bytes[count..];
            if (_bufferedBytes == _buffer.Length)
                FlushBuffer();
        }
    }

    private void FlushBuffer()
    {
        _digest!.AppendData(_buffer, 0, _bufferedBytes);
        _output!.Write(_buffer, 0, _bufferedBytes);
        _bufferedBytes = 0;
    }
}
