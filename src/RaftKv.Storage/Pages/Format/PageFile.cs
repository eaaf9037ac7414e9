using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Pages;

/// <summary>Reads and writes the pages of one file. Reads are verified against the checksum in the page's pointer.</summary>
internal sealed unsafe class PageFile(IStorageFile file, int pageSizeBytes) : IDisposable
{
    /// <summary>The number of bytes at the start of the file that hold the two meta pages.</summary>
    public const int MetaAreaBytes = 2 * MetaPage.MetaPageStrideBytes;

    public const int PageSizeMin = 1024;
    public const int PageSizeMax = 32768;

    // The largest value that is copied for padding. Up to this size, the copy is cheaper than a second system call.
    private const int CopyForPaddingBytesMax = 64 << 10;

    private readonly Lock _writeLock = new();

    // Prevents truncation during a read. It is separate from the write lock, because a read may wait for the disk.
    private readonly Lock _truncateLock = new();
    private byte[] _paddingBuffer = [];
    private StorageCorruptException? _corruptionError;

    /// <summary>The first damage that any reader of the file has found.</summary>
    public StorageCorruptException? CorruptionError => Volatile.Read(ref _corruptionError);

    public int PageSizeBytes => pageSizeBytes;

    public IStorageFile StorageFile => file;

    public string Name => file.Name;

    /// <summary>The first page after the two meta pages.</summary>
    public uint FirstDataPageNumber => (uint)((MetaAreaBytes + pageSizeBytes - 1) / pageSizeBytes);

    public long OffsetOf(uint page) => (long)page * pageSizeBytes;

    /// <summary>Whether the file has failed permanently, for example when its pages were written in the background.</summary>
    public bool HasFailed()
    {
        try
        {
            file.ReadExactly(0, []);
            return false;
        }
        catch (StorageFailedException)
        {
            return true;
        }
    }

    /// <summary>Reads consecutive pages starting at <paramref name="page"/>, and verifies them with one checksum.</summary>
    /// <exception cref="StorageCorruptException">The checksum does not match. The destination's content must not be used.</exception>
    public void Read(uint page, uint checksum, Span<byte> destination)
    {
        ReadUnchecked(OffsetOf(page), destination);
        VerifyChecksum(page, checksum, destination);
    }

    /// <summary>
    /// Reads bytes without verifying their checksum, which is left to the caller. If the file is too short, it is reported as damaged.
    /// </summary>
    public void ReadUnchecked(long offset, Span<byte> destination)
    {
        try
        {
            file.ReadExactly(offset, destination);
        }
        catch (StorageCorruptException truncationError)
        {
            RecordCorruption(truncationError);
            throw;
        }
    }

    /// <summary>Whether bytes match a checksum.</summary>
    public static bool ChecksumMatches(uint checksum, ReadOnlySpan<byte> bytes) => PageChecksum.Compute(bytes) == checksum;

    /// <summary>Verifies the bytes that were read from a page.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public void VerifyChecksum(uint page, uint checksum, ReadOnlySpan<byte> bytes)
    {
        if (!ChecksumMatches(checksum, bytes))
            throw ReportChecksumMismatch(page);
    }

    /// <summary>Reads a run and checks it; returns its length.</summary>
    public int ReadOverflow(OverflowReference overflow, Span<byte> destination)
    {
        Read(overflow.FirstPageNumber, overflow.Checksum, destination[..(int)overflow.Length]);
        return (int)overflow.Length;
    }

    /// <summary>Reads bytes without verifying them. Bytes past the end of the file read as zero.</summary>
    public void ReadUncheckedZeroPadded(long offset, Span<byte> destination)
    {
        using (Uninterruptible.Enter(_truncateLock))
        {
            int availableBytes = (int)Math.Clamp(file.Length - offset, 0, destination.Length);
            if (availableBytes > 0)
                file.ReadExactly(offset, destination[..availableBytes]);
            destination[availableBytes..].Clear();
        }
    }

    /// <summary>Writes pages. A lock serializes the writer's large values with a concurrent checkpoint.</summary>
    public void Write(uint page, ReadOnlySpan<byte> bytes)
    {
        using (Uninterruptible.Enter(_writeLock))
            file.Write(OffsetOf(page), bytes);
    }

    /// <summary>
    /// Writes an overflow run, padded with zeros to a whole page. A partial block write would make the system read the block first.
    /// </summary>
    public void WriteOverflow(uint page, ReadOnlySpan<byte> value)
    {
        int fullPageBytes = value.Length / pageSizeBytes * pageSizeBytes;
        int bytesWrittenWithoutCopy = fullPageBytes == value.Length || fullPageBytes >= CopyForPaddingBytesMax ? fullPageBytes : 0;
        using (Uninterruptible.Enter(_writeLock))
        {
            if (bytesWrittenWithoutCopy > 0)
                file.Write(OffsetOf(page), value[..bytesWrittenWithoutCopy]);
            if (bytesWrittenWithoutCopy == value.Length)
                return;
            int length = fullPageBytes - bytesWrittenWithoutCopy + pageSizeBytes;
            Span<byte> paddedBytes = ScratchBuffer.EnsureCapacity(ref _paddingBuffer, length).AsSpan(0, length);
            value[bytesWrittenWithoutCopy..].CopyTo(paddedBytes);
            paddedBytes[(value.Length - bytesWrittenWithoutCopy)..].Clear();
            file.Write(OffsetOf(page) + bytesWrittenWithoutCopy, paddedBytes);
        }
    }

    /// <summary>The file's length in whole pages.</summary>
    public long LengthInPages => file.Length / pageSizeBytes;

    /// <summary>Extends the file to at least a number of pages, and reserves the space if the platform supports it.</summary>
    /// <exception cref="StorageFullException">There is no space. The file is unchanged.</exception>
    public void Grow(uint pageCount)
    {
        using (Uninterruptible.Enter(_writeLock))
        {
            if (file.Length < OffsetOf(pageCount))
                file.SetLength(OffsetOf(pageCount));
        }
    }

    /// <summary>Truncates the file toward a number of pages, by at most a number of bytes.</summary>
    /// <returns>Whether the file is still longer than the target.</returns>
    public bool TruncateIncrementally(uint pageCount, long bytesMax)
    {
        using (Uninterruptible.Enter(_truncateLock))
        using (Uninterruptible.Enter(_writeLock))
        {
            if (file.Length > OffsetOf(pageCount))
                file.SetLength(Math.Max(OffsetOf(pageCount), file.Length - bytesMax));
            return file.Length > OffsetOf(pageCount);
        }
    }

    /// <summary>Starts writeback of a range of pages; see <see cref="IStorageFile.BeginWriteBack"/>.</summary>
    public void BeginWriteBack(uint firstPage, uint lastPage) =>
        file.BeginWriteBack(OffsetOf(firstPage), OffsetOf(lastPage + 1) - OffsetOf(firstPage));

    public void Flush() => file.Flush();

    /// <summary>Records damage as <see cref="CorruptionError"/>, and returns the exception for it.</summary>
    public StorageCorruptException ReportCorruption(uint page, string reason) =>
        RecordCorruption(new StorageCorruptException(file.Name, OffsetOf(page), reason));

    /// <inheritdoc cref="ReportCorruption"/>
    public StorageCorruptException ReportChecksumMismatch(uint page) =>
        ReportCorruption(page, $"the checksum of page {page} does not match the checksum in its pointer");

    public void Dispose() => file.Dispose();

    /// <inheritdoc cref="ReportCorruption"/>
    public StorageCorruptException RecordCorruption(StorageCorruptException error)
    {
        Interlocked.CompareExchange(ref _corruptionError, error, null);
        return error;
    }
}
