using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.InMemory;

/// <summary>An in-memory file. The file is also its own handle, because there is nothing to close.</summary>
internal sealed class MemoryFile(string name) : IStorageFile
{
    private readonly Lock _lock = new();
    private readonly SparseByteArray _bytes = new();
    private long _length;
    private long _writtenEndOffset;

    public string Name { get; set; } = name;

    public long Length => Volatile.Read(ref _length);

    public long WrittenEnd => Volatile.Read(ref _writtenEndOffset);

    public void ReadExactly(long offset, Span<byte> destination)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (offset + destination.Length > _length)
                throw new StorageCorruptException(Name, offset, $"the file ends at {_length}, before {destination.Length} bytes were read");
            _bytes.Read(offset, destination);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _length = Math.Max(_length, offset + source.Length);
            // Log segments are preallocated with zeros. Skip those writes, so that they use no memory.
            if (offset >= _writtenEndOffset && !source.ContainsAnyExcept((byte)0))
                return;
            _bytes.Write(offset, source);
            _writtenEndOffset = Math.Max(_writtenEndOffset, offset + source.Length);
        }
    }

    public void SetLength(long length)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _bytes.Truncate(length);
            (_length, _writtenEndOffset) = (length, Math.Min(_writtenEndOffset, length));
        }
    }

    public void Flush()
    {
        // There is no disk to flush to.
    }

    public void Dispose()
    {
        // The directory keeps the file's data, so that it can be reopened.
    }
}
