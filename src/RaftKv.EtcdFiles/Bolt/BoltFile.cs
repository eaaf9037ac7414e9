using System.Buffers.Binary;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>An etcd database (bbolt), opened for reading. While it is open, etcd cannot start on it.</summary>
/// <remarks>
/// Pages are read on demand, so memory use does not depend on the file size. Page references are validated before they are followed.
/// </remarks>
internal sealed class BoltFile : IDisposable
{
    private const int PageBytesMin = 1024;
    private const int PageBytesMax = 64 * 1024;

    // The error codes for a file that another process has locked: EAGAIN on Linux and on macOS, and a sharing violation on Windows.
    private static readonly int[] FileLockedHResults = [11, 35, unchecked((int)0x80070020)];

    private readonly SafeFileHandle _handle;
    private long _rootPageNumber;

    private BoltFile(string path, SafeFileHandle handle) => (Path, _handle) = (path, handle);

    /// <summary>The file's path.</summary>
    public string Path { get; }

    /// <summary>The size of its pages, in bytes.</summary>
    public int PageBytes { get; private set; }

    /// <summary>The number of allocated pages, including free ones.</summary>
    public long PageCount { get; private set; }

    /// <summary>The size of the allocated pages, in bytes. The file may be longer.</summary>
    public long UsedBytes => PageCount * PageBytes;

    /// <summary>Opens a database.</summary>
    /// <exception cref="EtcdFileException">The file is in use, is unreadable, or is not a bbolt database.</exception>
    public static BoltFile Open(string path) => Open(path, handle: null);

    /// <param name="path">The file's path.</param>
    /// <param name="handle">The file's handle if it is open already. The database then owns the handle.</param>
    internal static BoltFile Open(string path, SafeFileHandle? handle)
    {
        BoltFile? file = null;
        try
        {
            file = new BoltFile(path, handle ?? System.IO.File.OpenHandle(path));
            file.ReadMetaPages();
            return file;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            file?.Dispose();
            throw e switch
            {
                EtcdFileException => e,
                IOException when FileLockedHResults.Contains(e.HResult) =>
                    new EtcdFileException(path, "is in use by a running etcd; stop etcd first.", e),
                _ => new EtcdFileException(path, $"cannot be read ({e.Message.TrimEnd('.')}); make it readable for this user.", e),
            };
        }
    }

    /// <summary>The names of its buckets, in order.</summary>
    public IReadOnlyList<string> ListBuckets()
    {
        List<string> names = [];
        BoltCursor bucketCursor = new(this, _rootPageNumber);
        while (bucketCursor.MoveNext())
            names.Add(Encoding.UTF8.GetString(bucketCursor.Key));
        return names;
    }

    /// <summary>Opens a cursor on a bucket. A missing bucket is treated as empty.</summary>
    public BoltCursor Read(string bucket)
    {
        byte[] name = Encoding.UTF8.GetBytes(bucket);
        BoltCursor bucketCursor = new(this, _rootPageNumber);
        while (bucketCursor.MoveNext())
        {
            if (bucketCursor.Key.SequenceEqual(name))
                return bucketCursor.OpenBucket();
        }
        return new BoltCursor(this);
    }

    /// <summary>Closes the file.</summary>
    public void Dispose() => _handle.Dispose();

    /// <summary>Reads a page and its overflow pages into a buffer, which grows as needed. Returns their total length.</summary>
    internal int ReadPageWithOverflow(long pageNumber, ref byte[] buffer)
    {
        if (pageNumber < 2 || pageNumber >= PageCount)
            throw CreateDamagedPageError(pageNumber, "is referenced but does not exist");
        if (buffer.Length < PageBytes)
            buffer = new byte[PageBytes];
        ReadExactly(pageNumber, buffer.AsSpan(0, PageBytes));
        uint overflowPageCount = BinaryPrimitives.ReadUInt32LittleEndian(buffer.AsSpan(12));
        if (BinaryPrimitives.ReadInt64LittleEndian(buffer) != pageNumber)
            throw CreateDamagedPageError(pageNumber, "has the wrong page number in its header");
        if (overflowPageCount >= PageCount - pageNumber || (overflowPageCount + 1L) * PageBytes > Array.MaxLength)
            throw CreateDamagedPageError(pageNumber, "extends past the end of the database");
        int length = (int)(overflowPageCount + 1) * PageBytes;
        if (overflowPageCount == 0)
            return length;
        if (buffer.Length < length)
            Array.Resize(ref buffer, length);
        ReadExactly(pageNumber + 1, buffer.AsSpan(PageBytes, length - PageBytes));
        return length;
    }

    internal EtcdFileException CreateDamagedPageError(long pageNumber, string problem) =>
        EtcdFileException.Damaged(Path, pageNumber * PageBytes, $"page {pageNumber} {problem}");

    private void ReadExactly(long pageNumber, Span<byte> destination)
    {
        long offset = pageNumber * PageBytes;
        while (!destination.IsEmpty)
        {
            int bytesRead = RandomAccess.Read(_handle, destination, offset);
            if (bytesRead == 0)
                throw new EtcdFileException(Path, offset, "is incomplete: the end of the file is missing. Copy it again.");
            destination = destination[bytesRead..];
            offset += bytesRead;
        }
    }

    // The first meta page may be damaged, so the second is located by trying every possible page size.
    private void ReadMetaPages()
    {
        (long Transaction, long Root, long Pages, int PageBytes)? newestMeta = null;
        byte[] bytes = new byte[BoltFormat.PageHeaderBytes + BoltFormat.MetaRecordBytes];
        for (int offset = 0; offset <= PageBytesMax; offset = offset == 0 ? PageBytesMin : 2 * offset)
        {
            if (RandomAccess.Read(_handle, bytes, offset) < bytes.Length || ParseMeta(bytes.AsSpan(BoltFormat.PageHeaderBytes)) is not { } meta)
                continue;
            if ((offset == 0 || offset == meta.PageBytes) && (newestMeta is null || meta.Transaction > newestMeta.Value.Transaction))
                newestMeta = meta;
        }
        if (newestMeta is not { } chosenMeta)
        {
            PackedFileDetector.ThrowIfPacked(_handle, Path);
            throw EtcdFileException.Damaged(Path, 0, "both meta pages of the database are invalid");
        }
        (_, _rootPageNumber, PageCount, PageBytes) = chosenMeta;
    }

    private static (long Transaction, long Root, long Pages, int PageBytes)? ParseMeta(ReadOnlySpan<byte> meta)
    {
        int pageBytes = BinaryPrimitives.ReadInt32LittleEndian(meta[8..]);
        long pageCount = BinaryPrimitives.ReadInt64LittleEndian(meta[40..]);
        bool isValid = BinaryPrimitives.ReadUInt32LittleEndian(meta) == BoltFormat.Magic
            && BinaryPrimitives.ReadUInt32LittleEndian(meta[4..]) == BoltFormat.Version
            && BinaryPrimitives.ReadUInt64LittleEndian(meta[56..]) == BoltFormat.Checksum(meta)
            && pageBytes is >= PageBytesMin and <= PageBytesMax && int.IsPow2(pageBytes) && pageCount is > 2 and <= long.MaxValue / PageBytesMax;
        return isValid
            ? (BinaryPrimitives.ReadInt64LittleEndian(meta[48..]), BinaryPrimitives.ReadInt64LittleEndian(meta[16..]), pageCount, pageBytes)
            : null;
    }
}
