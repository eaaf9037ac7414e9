using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Sorts versions into revision order with an external merge sort: sorted runs go to a temporary file, and are merged in one pass.</summary>
/// <remarks>
/// A run is a sequence of blocks, each with its length and checksum. Merging takes one block of memory for each run. The file is never read after a
/// restart, so it is not flushed.
/// </remarks>
/// <param name="directory">The directory for the file.</param>
/// <param name="runBytesMax">The memory for one run, which is sorted at once.</param>
/// <param name="fileName">The file's name. Only one sorter may use it at a time.</param>
internal sealed class ExternalVersionSorter(IStorageDirectory directory, int runBytesMax, string fileName = ExternalVersionSorter.FileName)
    : IDisposable
{
    public const string FileName = "store.sort";

    private const int BlockBytes = 16 << 10;
    private const int BlockHeaderBytes = sizeof(int) + sizeof(uint);

    // A record has the key's length, the version's length, the overflow flag, the key and the version.
    private const int RecordHeaderBytes = sizeof(ushort) + sizeof(ushort) + 1;
    private const int RecordBytesMax = RecordHeaderBytes + MvccStore.KeyBytesMax + Pages.PageFile.PageSizeMax;
    private const int SortEntryBytes = 16;

    private readonly List<(long Revision, int SubRevision, int Offset)> _runEntries = [];
    private readonly PriorityQueue<RunCursor, (long Revision, int SubRevision)> _runsByNextVersion = new();
    private readonly List<RunCursor> _runs = [];
    private ArrayBufferWriter<byte> _runRecords = new();
    private IStorageFile? _file;
    private long _fileBytes;
    private RunCursor? _currentRun;

    /// <summary>The current key, valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => KeyOf(_currentRun!.Record);

    /// <summary>The current version, valid until the next move.</summary>
    public VersionRecord Version => VersionOf(_currentRun!.Record);

    /// <exception cref="StorageFullException">The disk has no room for the file.</exception>
    public void Add(ReadOnlySpan<byte> key, in VersionRecord version)
    {
        Span<byte> record = _runRecords.GetSpan(RecordHeaderBytes + key.Length + VersionRecord.HeaderBytesMax + version.Value.Length);
        int versionLength = version.Write(record[(RecordHeaderBytes + key.Length)..]);
        BinaryPrimitives.WriteUInt16LittleEndian(record, checked((ushort)key.Length));
        BinaryPrimitives.WriteUInt16LittleEndian(record[sizeof(ushort)..], checked((ushort)versionLength));
        record[RecordHeaderBytes - 1] = (byte)(version.IsValueOverflow ? 1 : 0);
        key.CopyTo(record[RecordHeaderBytes..]);
        _runEntries.Add((version.ModRevision, version.SubRevision, _runRecords.WrittenCount));
        _runRecords.Advance(LengthOf(record));
        // Both buffers grow by doubling, so only half of the limit is filled.
        if (_runRecords.WrittenCount + ((long)_runEntries.Count * SortEntryBytes) >= runBytesMax / 2)
            WriteRun();
    }

    /// <summary>Finishes adding versions.</summary>
    /// <inheritdoc cref="Add" path="/exception"/>
    public void Complete()
    {
        if (_runEntries.Count > 0)
            WriteRun();
        _runRecords = new();
        _runEntries.TrimExcess();
        _runs.ForEach(Advance);
    }

    /// <summary>Moves to the next version, after <see cref="Complete"/>.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    public bool MoveNext()
    {
        if (_currentRun is not null)
            Advance(_currentRun);
        return _runsByNextVersion.TryDequeue(out _currentRun, out _);
    }

    /// <summary>Closes and deletes the file.</summary>
    public void DeleteFile()
    {
        Dispose();
        if (directory.Exists(fileName))
            directory.Delete(fileName);
    }

    /// <summary>Closes the file. It stays in the directory, because deleting could fail and hide the error that ended the sort.</summary>
    public void Dispose()
    {
        _file?.Dispose();
        _file = null;
    }

    private static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> record) =>
        record.Slice(RecordHeaderBytes, BinaryPrimitives.ReadUInt16LittleEndian(record));

    private static int LengthOf(ReadOnlySpan<byte> record) =>
        RecordHeaderBytes + BinaryPrimitives.ReadUInt16LittleEndian(record) + BinaryPrimitives.ReadUInt16LittleEndian(record[sizeof(ushort)..]);

    private static VersionRecord VersionOf(ReadOnlySpan<byte> record) =>
        VersionRecord.Parse(record[(RecordHeaderBytes + KeyOf(record).Length)..LengthOf(record)], isOverflow: record[RecordHeaderBytes - 1] != 0);

    // The offset is part of the checksum, so that a misplaced block is detected too.
    private static uint ChecksumOf(ReadOnlySpan<byte> records, long fileOffset) => Crc32C.Compute((uint)fileOffset + 1, records);

    private void Advance(RunCursor run)
    {
        if (run.MoveNext())
            _runsByNextVersion.Enqueue(run, VersionOf(run.Record).Position);
    }

    private void WriteRun()
    {
        _file ??= CreateFile();
        _runEntries.Sort();
        long runStart = _fileBytes;
        byte[] block = new byte[BlockHeaderBytes + BlockBytes + RecordBytesMax];
        for (int i = 0; i < _runEntries.Count;)
        {
            int length = 0;
            for (; i < _runEntries.Count && length < BlockBytes; i++)
            {
                ReadOnlySpan<byte> record = _runRecords.WrittenSpan[_runEntries[i].Offset..];
                record[..LengthOf(record)].CopyTo(block.AsSpan(BlockHeaderBytes + length));
                length += LengthOf(record);
            }
            BinaryPrimitives.WriteInt32LittleEndian(block, length);
            BinaryPrimitives.WriteUInt32LittleEndian(block.AsSpan(sizeof(int)), ChecksumOf(block.AsSpan(BlockHeaderBytes, length), _fileBytes));
            _file.Write(_fileBytes, block.AsSpan(0, BlockHeaderBytes + length));
            _fileBytes += BlockHeaderBytes + length;
        }
        _runs.Add(new RunCursor(_file, runStart, _fileBytes));
        _runEntries.Clear();
        _runRecords.ResetWrittenCount();
    }

    private IStorageFile CreateFile()
    {
        DeleteFile();     // of an attempt that failed
        return directory.Create(fileName);
    }

    private sealed class RunCursor(IStorageFile file, long startOffset, long endOffset)
    {
        private long _nextBlockOffset = startOffset;
        private byte[] _block = [];
        private int _blockLength;
        private int _recordOffset;

        /// <summary>The current record, followed by the rest of its block.</summary>
        public ReadOnlySpan<byte> Record => _block.AsSpan(_recordOffset.._blockLength);

        public bool MoveNext()
        {
            _recordOffset += Record.IsEmpty ? 0 : LengthOf(Record);
            if (Record.IsEmpty && _nextBlockOffset < endOffset)
                ReadBlock();
            return !Record.IsEmpty;
        }

        private void ReadBlock()
        {
            Span<byte> header = stackalloc byte[BlockHeaderBytes];
            file.ReadExactly(_nextBlockOffset, header);
            int length = BinaryPrimitives.ReadInt32LittleEndian(header);
            if (length is <= 0 or > BlockBytes + RecordBytesMax)
                throw new StorageCorruptException(file.Name, _nextBlockOffset, $"a block of sorted versions has the invalid length {length}");
            if (_block.Length < length)
                _block = new byte[length + (BlockBytes / 16)];
            file.ReadExactly(_nextBlockOffset + BlockHeaderBytes, _block.AsSpan(0, length));
            if (ChecksumOf(_block.AsSpan(0, length), _nextBlockOffset) != BinaryPrimitives.ReadUInt32LittleEndian(header[sizeof(int)..]))
                throw new StorageCorruptException(file.Name, _nextBlockOffset, "a block of sorted versions fails its checksum");
            (_blockLength, _recordOffset) = (length, 0);
            _nextBlockOffset += BlockHeaderBytes + length;
        }
    }
}
