using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Pages;

/// <summary>Pages at their places in one file. Every read is checked against the checksum its pointer carries.</summary>
internal sealed unsafe class PageFile(IStorageFile file, int pageSizeBytes) : IDisposable
{
    /// <summary>Bytes at the head of the file that belong to the two metas.</summary>
    public const int MetaAreaBytes = 2 * MetaPage.SlotBytes;

    public const int PageSizeMin = 1024;
    public const int PageSizeMax = 32768;

    // Up to here a copy costs less than a second call of the system.
    private const int PaddedBytesMax = 64 << 10;

    private readonly Lock _writing = new();

    // Keeps the file from becoming shorter during a read, which may wait for the disk and so must not hold up writers.
    private readonly Lock _shrinking = new();
    private byte[] _padded = [];
    private StorageCorruptException? _damage;

    /// <summary>The first damage that any reader of the file has found.</summary>
    public StorageCorruptException? Damage => Volatile.Read(ref _damage);

    public int PageSizeBytes => pageSizeBytes;

    public IStorageFile File => file;

    public string Name => file.Name;

    /// <summary>The first page that is not covered by the metas.</summary>
    public uint FirstPage => (uint)((MetaAreaBytes + pageSizeBytes - 1) / pageSizeBytes);

    public long OffsetOf(uint page) => (long)page * pageSizeBytes;

    /// <summary>Reads whole pages beginning at <paramref name="page"/> and checks them as one piece.</summary>
    /// <exception cref="StorageCorruptException">The bytes are not those the pointer speaks of; nothing may be taken from them.</exception>
    public void Read(uint page, uint checksum, Span<byte> destination)
    {
        ReadUnchecked(OffsetOf(page), destination);
        Check(page, checksum, destination);
    }

    /// <summary>Reads bytes that a pointer leads to, so a file that ends before them is damaged. The caller checks them.</summary>
    public void ReadUnchecked(long offset, Span<byte> destination)
    {
        try
        {
            file.ReadExactly(offset, destination);
        }
        catch (StorageCorruptException truncated)
        {
            Record(truncated);
            throw;
        }
    }

    /// <summary>Whether bytes have a checksum.</summary>
    public static bool Matches(uint checksum, ReadOnlySpan<byte> bytes) => PageChecksum.Of(bytes) == checksum;

    /// <summary>Checks what was read at a page.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public void Check(uint page, uint checksum, ReadOnlySpan<byte> bytes)
    {
        if (!Matches(checksum, bytes))
            throw WrongChecksum(page);
    }

    /// <summary>Reads a run and checks it; returns its length.</summary>
    public int ReadRun(RunReference run, Span<byte> destination)
    {
        Read(run.Page, run.Checksum, destination[..(int)run.Length]);
        return (int)run.Length;
    }

    /// <summary>Reads bytes as they are, zeros behind the end of the file.</summary>
    public void ReadOrZero(long offset, Span<byte> destination)
    {
        lock (_shrinking)
        {
            int there = (int)Math.Clamp(file.Length - offset, 0, destination.Length);
            if (there > 0)
                file.ReadExactly(offset, destination[..there]);
            destination[there..].Clear();
        }
    }

    /// <summary>Writes pages. The writer's large values and a checkpoint may come together; they take turns.</summary>
    public void Write(uint page, ReadOnlySpan<byte> bytes)
    {
        lock (_writing)
            file.Write(OffsetOf(page), bytes);
    }

    /// <summary>Writes a run, with zeros to the end of its last page: to change a part of a block, the system would first read it.</summary>
    public void WriteRun(uint page, ReadOnlySpan<byte> value)
    {
        int whole = value.Length / pageSizeBytes * pageSizeBytes;
        int direct = whole == value.Length || whole >= PaddedBytesMax ? whole : 0;
        lock (_writing)
        {
            if (direct > 0)
                file.Write(OffsetOf(page), value[..direct]);
            if (direct == value.Length)
                return;
            int length = whole - direct + pageSizeBytes;
            Span<byte> padded = Scratch.Reserve(ref _padded, length).AsSpan(0, length);
            value[direct..].CopyTo(padded);
            padded[(value.Length - direct)..].Clear();
            file.Write(OffsetOf(page) + direct, padded);
        }
    }

    /// <summary>Whole pages that the file has bytes for.</summary>
    public long AllocatedPages => file.Length / pageSizeBytes;

    /// <summary>Makes the file at least as long as some pages are, reserving the space where the platform can.</summary>
    /// <exception cref="StorageFullException">There is no room; the file is as it was.</exception>
    public void Grow(uint pageCount)
    {
        lock (_writing)
        {
            if (file.Length < OffsetOf(pageCount))
                file.SetLength(OffsetOf(pageCount));
        }
    }

    /// <summary>Makes the file shorter, at most by some bytes, when it does not end behind the given number of pages.</summary>
    /// <returns>Whether it is still longer.</returns>
    public bool CutTo(uint pageCount, long bytesMax)
    {
        lock (_shrinking)
        lock (_writing)
        {
            if (file.Length > OffsetOf(pageCount))
                file.SetLength(Math.Max(OffsetOf(pageCount), file.Length - bytesMax));
            return file.Length > OffsetOf(pageCount);
        }
    }

    /// <summary>Has pages that were written begin their way to the device; see <see cref="IStorageFile.BeginWriteBack"/>.</summary>
    public void BeginWriteBack(uint first, uint last) => file.BeginWriteBack(OffsetOf(first), OffsetOf(last + 1) - OffsetOf(first));

    public void Flush() => file.Flush();

    /// <summary>Records damage as <see cref="Damage"/>, and returns the exception for it.</summary>
    public StorageCorruptException Corrupt(uint page, string what) => Record(new StorageCorruptException(file.Name, OffsetOf(page), what));

    /// <inheritdoc cref="Corrupt"/>
    public StorageCorruptException WrongChecksum(uint page) => Corrupt(page, $"page {page} does not have the checksum its pointer carries");

    public void Dispose() => file.Dispose();

    private StorageCorruptException Record(StorageCorruptException damage)
    {
        Interlocked.CompareExchange(ref _damage, damage, null);
        return damage;
    }
}
