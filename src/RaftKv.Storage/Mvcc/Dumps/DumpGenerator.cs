using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Produces the dump of a checkpoint on demand: its reachable entries in compressed blocks (docs/format.md).</summary>
/// <remarks>
/// It reads the file through a small cache of its own. So every page is verified as it is on the disk, and the store's cache keeps the pages that
/// requests need.
/// </remarks>
internal sealed class DumpGenerator : IDisposable
{
    private const long CacheBytes = 1 << 20;

    // A transfer resumes at most some socket buffers before its last read. These limits let it go back 64 MiB without starting again.
    private const int ResumePointsMax = 256;
    private const int ResumePointIntervalBytes = 256 << 10;

    private readonly TreePageCache _cache;
    private readonly PageReader _reader;
    private readonly DumpEntryScanner _scanner;
    private readonly CompressedBlockWriter _blockWriter = new();
    private readonly byte[] _preamble;
    private readonly List<(long Offset, DumpEntryScanner.Position Position)> _resumePoints = [];
    private ReadOnlyMemory<byte> _block;
    private long _blockOffset;
    private DumpEntryScanner.Position? _nextPosition = DumpEntryScanner.StartPosition;

    /// <param name="store">The store.</param>
    /// <param name="checkpoint">A durable checkpoint, which the caller keeps pinned.</param>
    public DumpGenerator(TreeStore store, MetaPage checkpoint)
    {
        ReaderRegistry readers = new();
        _cache = new TreePageCache(store.File, readers, CacheBytes);
        _reader = new PageReader(_cache, readers, readers.AcquireSlot());
        _scanner = new DumpEntryScanner(new VersionReader(store, _reader, checkpoint.Trees, checkpoint.MetaFields));
        byte[] header = new DumpHeader(checkpoint.PageSizeBytes, checkpoint.MetaFields).Encode();
        _block = _preamble = [.. DumpHeader.Magic, .. _blockWriter.EncodeBlock(header, DumpHeader.Magic.Length).Span];
    }

    /// <summary>Reads a part of the dump. Reading is fast if it continues the last read, or begins shortly before its end.</summary>
    /// <returns>The number of bytes read. It is less than requested only at the end.</returns>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public int Read(long offset, Span<byte> destination)
    {
        if (offset < _blockOffset)
            RewindToResumePoint(offset);
        int filledBytes = 0;
        while (filledBytes < destination.Length)
        {
            long offsetInBlock = offset + filledBytes - _blockOffset;
            if (offsetInBlock < _block.Length)
            {
                int count = (int)Math.Min(_block.Length - offsetInBlock, destination.Length - filledBytes);
                _block.Span.Slice((int)offsetInBlock, count).CopyTo(destination[filledBytes..]);
                filledBytes += count;
            }
            else if (_nextPosition is { } position)
            {
                GenerateBlock(position);
            }
            else
            {
                break;
            }
        }
        return filledBytes;
    }

    public void Dispose()
    {
        _reader.ReleaseSlot();
        _cache.Dispose();
    }

    private void GenerateBlock(DumpEntryScanner.Position position)
    {
        ReadOnlySpan<byte> entries = _scanner.ReadBlockEntries(position, out DumpEntryScanner.Position? nextPosition);
        (_blockOffset, _nextPosition) = (_blockOffset + _block.Length, nextPosition);
        _block = _blockWriter.EncodeBlock(entries, _blockOffset);
        if (_blockOffset - (_resumePoints is [.., var lastResumePoint] ? lastResumePoint.Offset : 0) < ResumePointIntervalBytes)
            return;
        if (_resumePoints.Count == ResumePointsMax)
            _resumePoints.RemoveAt(0);
        _resumePoints.Add((_blockOffset, position));
    }

    private void RewindToResumePoint(long offset)
    {
        _resumePoints.RemoveAll(resumePoint => resumePoint.Offset > offset);
        (_blockOffset, _nextPosition) = _resumePoints is [.., var lastResumePoint] ? lastResumePoint : (0, DumpEntryScanner.StartPosition);
        _block = _blockOffset == 0 ? _preamble : default(ReadOnlyMemory<byte>);
    }
}
