using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Builds a store file from the bytes of a dump, as they arrive.</summary>
/// <param name="directory">The directory for the new file.</param>
/// <param name="temporaryName">The new file's temporary name.</param>
/// <param name="sourceName">The name of the dump in errors.</param>
internal sealed class DumpLoader(IStorageDirectory directory, string temporaryName, string sourceName) : IDisposable
{
    private CompressedBlockReader _blockReader = new(DumpHeader.Magic.Length);
    private StoreFileBuilder? _builder;

    /// <summary>The tree of the last entry that was loaded, or null before the header.</summary>
    public int? CurrentTreeId => _builder?.CurrentTreeId;

    /// <summary>Loads the next bytes. The first call begins after <see cref="DumpHeader.Magic"/>.</summary>
    /// <exception cref="StorageCorruptException">The dump is damaged.</exception>
    public void LoadChunk(ReadOnlySpan<byte> bytes)
    {
        long offset = _blockReader.NextBlockOffset;
        try
        {
            for (; _blockReader.TryReadBlock(ref bytes, out ReadOnlyMemory<byte> block); offset = _blockReader.NextBlockOffset)
            {
                if (_builder is null)
                    _builder = new StoreFileBuilder(directory, temporaryName, DumpHeader.Decode(block.Span));
                else
                    _builder.Add(block.Span);
            }
        }
        catch (InvalidDataException corruption)
        {
            throw new StorageCorruptException(sourceName, offset, $"the copy is damaged: {corruption.Message}");
        }
        catch (StorageFullException)
        {
            _builder?.Discard();
            throw;
        }
    }

    /// <summary>Continues with the block at an offset, and gives up the blocks before it. The header must have been loaded.</summary>
    public void SkipToBlockAt(long offset) => _blockReader = new CompressedBlockReader(offset);

    /// <summary>Throws unless exactly the whole dump has arrived.</summary>
    /// <exception cref="StorageCorruptException">The dump is truncated, or other bytes follow it.</exception>
    public void ThrowIfIncomplete()
    {
        if (CurrentTreeId != DumpEntry.EndMarkerTreeId)
            throw new StorageCorruptException(sourceName, _blockReader.NextBlockOffset, "the copy is incomplete: it ends before its last block");
        if (_blockReader.HasPartialBlock)
            throw new StorageCorruptException(sourceName, _blockReader.NextBlockOffset, "the copy is damaged: other bytes follow its last block");
    }

    /// <summary>Makes the file durable with the entries that were loaded, and closes it.</summary>
    public void FlushAndClose() => _builder!.FlushAndClose();

    public void Dispose() => _builder?.Dispose();
}
