using System.Buffers.Binary;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>Reads the saved state in a checkpoint file through a small buffer.</summary>
internal sealed class CheckpointReader : CheckpointStream
{
    private readonly IStorageFile _file;
    private readonly long _end;
    private readonly byte[] _buffer = new byte[BufferBytes];
    private ReadOnlyMemory<byte> _unread;
    private long _offset;
    private uint _checksum;

    /// <exception cref="StorageCorruptException">The file does not begin with a header.</exception>
    public CheckpointReader(IStorageFile file)
    {
        (_file, _end) = (file, file.Length - CheckpointHeader.ChecksumBytes);
        if (_end < CheckpointHeader.Bytes)
            throw new StorageCorruptException(file.Name, file.Length, "the checkpoint is truncated");
        FillOrFlushBuffer();
        Header = CheckpointHeader.Read(_unread.Span) ?? throw new StorageCorruptException(file.Name, 0, "the checkpoint's header is damaged");
        _unread = _unread[CheckpointHeader.Bytes..];
    }

    public CheckpointHeader Header { get; }

    public override bool CanRead => true;

    /// <summary>Checks a whole file.</summary>
    /// <inheritdoc cref="Verify()"/>
    public static void Verify(IStorageFile file)
    {
        using CheckpointReader reader = new(file);
        reader.Verify();
    }

    /// <summary>Compares the checksum at the end of a file with that of the bytes before it.</summary>
    public static void RequireChecksum(IStorageFile file, uint computed)
    {
        Span<byte> stored = stackalloc byte[CheckpointHeader.ChecksumBytes];
        file.ReadExactly(file.Length - stored.Length, stored);
        if (BinaryPrimitives.ReadUInt32LittleEndian(stored) != computed)
            throw new StorageCorruptException(file.Name, 0, "the checkpoint's checksum does not match");
    }

    /// <summary>Skips the rest of the state, and checks all bytes that were read.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    /// <exception cref="StorageIoException">The file has a later version, or the device failed.</exception>
    public void Verify()
    {
        while (_offset < _end)
            FillOrFlushBuffer();
        RequireChecksum(_file, _checksum);
        if (Header.Version != CheckpointHeader.CurrentVersion)
            throw new StorageIoException($"The checkpoint {_file.Name} has version {Header.Version}, which needs a later version of RaftKv.");
    }

    public override int ReadByte()
    {
        byte value = 0;
        return Read(new Span<byte>(ref value)) == 0 ? -1 : value;
    }

    // Fills the whole destination, as a file does. Code that ignores the count would otherwise fail only once its state outgrows the buffer.
    public override int Read(Span<byte> buffer)
    {
        int total = 0;
        while (total < buffer.Length && (!_unread.IsEmpty || _offset < _end))
        {
            if (_unread.IsEmpty)
                FillOrFlushBuffer();
            int count = Math.Min(buffer.Length - total, _unread.Length);
            _unread.Span[..count].CopyTo(buffer[total..]);
            _unread = _unread[count..];
            total += count;
        }
        return total;
    }

    protected override void FillOrFlushBufferCore()
    {
        Memory<byte> piece = _buffer.AsMemory(0, (int)Math.Min(BufferBytes, _end - _offset));
        _file.ReadExactly(_offset, piece.Span);
        _checksum = Crc32C.Compute(_checksum, piece.Span);
        (_unread, _offset) = (piece, _offset + piece.Length);
    }
}
