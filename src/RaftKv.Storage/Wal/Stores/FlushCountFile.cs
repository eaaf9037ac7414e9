using System.Buffers.Binary;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// Records in a separate file how many flushes an <see cref="ILogStore"/> has completed. A store that reports fewer flushes after a restart has lost
/// acknowledged changes, even if its remaining data is consistent.
/// </summary>
/// <remarks>
/// Every flush is recorded before it is acknowledged, so the record is exact after a crash of the process. The file itself is flushed only once per
/// <see cref="RecordsPerFileFlush"/> records, because flushing it doubles the cost of a write. Flushed records alternate between two blocks, and the
/// other records go to a third block, so that a torn write cannot destroy the last flushed record.
/// </remarks>
internal sealed class FlushCountFile : IDisposable
{
    public const string FileName = "log.mark";

    private const int RecordsPerFileFlush = 16;
    private const int BlockBytes = 4096;
    private const int BlockCount = 3;
    private const int RecordBytes = 20;

    private readonly IStorageDirectory _directory;
    private readonly long _logIdentity;
    private IStorageFile? _file;
    private bool _hasWritten;

    // The block with the older record, which the next flushed record overwrites.
    private int _olderBlockIndex;

    /// <summary>Reads the record for a log. A missing or damaged file, or a file of another log, counts as 0 flushes.</summary>
    public FlushCountFile(IStorageDirectory directory, long identity)
    {
        (_directory, _logIdentity) = (directory, identity);
        if (!directory.Exists(FileName))
            return;
        using IStorageFile file = directory.Open(FileName);
        long[] flushCounts = [.. Enumerable.Range(0, BlockCount).Select(block => ReadFlushCountFromBlock(file, block))];
        (FlushCount, _olderBlockIndex) = (flushCounts.Max(), flushCounts[0] <= flushCounts[1] ? 0 : 1);
    }

    /// <summary>How many flushes the store is known to have completed.</summary>
    public long FlushCount { get; private set; }

    public string Path => System.IO.Path.Combine(_directory.Path, FileName);

    /// <summary>Records that the store has completed a flush.</summary>
    public void RecordCompletedFlush(long flushCount)
    {
        _file ??= Open();
        bool shouldFlushFile = !_hasWritten || flushCount % RecordsPerFileFlush == 0;
        Span<byte> record = stackalloc byte[RecordBytes];
        BinaryPrimitives.WriteInt64LittleEndian(record[4..], _logIdentity);
        BinaryPrimitives.WriteInt64LittleEndian(record[12..], flushCount);
        BinaryPrimitives.WriteUInt32LittleEndian(record, Crc32C.Compute(record[4..]));
        _file.Write((shouldFlushFile ? _olderBlockIndex : BlockCount - 1) * BlockBytes, record);
        if (shouldFlushFile)
        {
            _file.Flush();
            _olderBlockIndex = 1 - _olderBlockIndex;
        }
        (FlushCount, _hasWritten) = (flushCount, true);
    }

    public void Dispose() => _file?.Dispose();

    private IStorageFile Open()
    {
        IStorageFile file = _directory.Exists(FileName) ? _directory.Open(FileName) : _directory.Create(FileName);
        try
        {
            if (file.Length < BlockCount * BlockBytes)
                file.Write(file.Length, new byte[(BlockCount * BlockBytes) - file.Length]);
            _directory.Flush();
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private long ReadFlushCountFromBlock(IStorageFile file, int block)
    {
        if (file.Length < (block * BlockBytes) + RecordBytes)
            return 0;
        Span<byte> record = stackalloc byte[RecordBytes];
        file.ReadExactly(block * BlockBytes, record);
        bool isValid = BinaryPrimitives.ReadUInt32LittleEndian(record) == Crc32C.Compute(record[4..])
            && BinaryPrimitives.ReadInt64LittleEndian(record[4..]) == _logIdentity;
        return isValid ? BinaryPrimitives.ReadInt64LittleEndian(record[12..]) : 0;
    }
}
