namespace RaftKv.Storage.Disk;

/// <summary>A file of an <see cref="OverlayDirectory"/>. Each block is read from the original until it is written.</summary>
/// <param name="name">The file's name in the copy.</param>
/// <param name="openOriginal">Opens the original. Null for a new file.</param>
/// <param name="scratchFile">The written blocks are appended to this file. If it is null, they are kept in memory.</param>
internal sealed class OverlayFile(string name, Func<IStorageFile>? openOriginal, IStorageFile? scratchFile) : IStorageFile
{
    private const int BlockBytes = 4096;

    private readonly Dictionary<long, (byte[]? Content, long ScratchOffset)> _writtenBlocks = [];
    private IStorageFile? _original;
    private long? _length;
    private long? _originalEnd;

    public string Name { get; set; } = name;

    public long Length => _length ?? OriginalEnd;

    public long WrittenEnd => _length is null && openOriginal is not null ? Original.WrittenEnd : Length;

    private IStorageFile Original => _original ??= openOriginal!();

    // After a truncation, the original's later bytes must not reappear when the file grows.
    private long OriginalEnd => _originalEnd ??= openOriginal is null ? 0 : Original.Length;

    public void ReadExactly(long offset, Span<byte> destination)
    {
        if (offset + destination.Length > Length)
            throw new StorageCorruptException(Name, offset, "the file ends unexpectedly");
        while (!destination.IsEmpty)
        {
            int count = _writtenBlocks.Count == 0 ? destination.Length : CountBytesInBlock(offset, destination.Length);
            ReadPart(offset, destination[..count]);
            destination = destination[count..];
            offset += count;
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        _length = Math.Max(Length, offset + source.Length);
        Span<byte> content = stackalloc byte[BlockBytes];
        while (!source.IsEmpty)
        {
            int count = CountBytesInBlock(offset, source.Length);
            if (count < BlockBytes)
                ReadPart(offset - (offset % BlockBytes), content);
            source[..count].CopyTo(content[(int)(offset % BlockBytes)..]);
            WriteBlock(offset / BlockBytes, content);
            source = source[count..];
            offset += count;
        }
    }

    public void SetLength(long length)
    {
        if (length < Length)
        {
            _originalEnd = Math.Min(OriginalEnd, length);
            foreach (long number in _writtenBlocks.Keys.Where(number => number * BlockBytes >= length).ToArray())
                _writtenBlocks.Remove(number);
            if (_writtenBlocks.ContainsKey(length / BlockBytes))
                Write(length, new byte[CountBytesInBlock(length, BlockBytes)]);
        }
        _length = length;
    }

    public void Flush()
    {
    }

    /// <summary>Closes the original. A later read opens it again.</summary>
    public void Dispose()
    {
        _original?.Dispose();
        _original = null;
    }

    private static int CountBytesInBlock(long offset, int countMax) => Math.Min(countMax, BlockBytes - (int)(offset % BlockBytes));

    private void ReadPart(long offset, Span<byte> destination)
    {
        if (!_writtenBlocks.TryGetValue(offset / BlockBytes, out var block))
        {
            int count = (int)Math.Clamp(OriginalEnd - offset, 0, destination.Length);
            if (count > 0)
                Original.ReadExactly(offset, destination[..count]);
            destination[count..].Clear();
        }
        else if (scratchFile is null)
        {
            block.Content.AsSpan((int)(offset % BlockBytes), destination.Length).CopyTo(destination);
        }
        else
        {
            scratchFile.ReadExactly(block.ScratchOffset + (offset % BlockBytes), destination);
        }
    }

    private void WriteBlock(long number, ReadOnlySpan<byte> content)
    {
        if (scratchFile is null)
        {
            _writtenBlocks[number] = (content.ToArray(), 0);
            return;
        }
        long scratchOffset = _writtenBlocks.TryGetValue(number, out var block) ? block.ScratchOffset : scratchFile.Length;
        scratchFile.Write(scratchOffset, content);
        _writtenBlocks[number] = (null, scratchOffset);
    }
}
