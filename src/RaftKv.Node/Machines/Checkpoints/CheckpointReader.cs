using System.Buffers.Binary;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>Reads the saved state in a checkpoint file through a small buffer.</summary>
internal sealed class CheckpointReader : CheckpointStream
{
    private readonly IStorageFile _file;
    private readonly long _stateEndOffset;
    private readonly byte[] _buffer = new byte[BufferBytes];
    private ReadOnlyMemory<byte> _unreadBytes;
    private long _fileOffset;
    private uint _checksum;

    /// <exception cref="StorageCorruptException">The file does not begin with a header.</exception>
    public CheckpointReader(IStorageFile file)
    {
        (_file, _stateEndOffset) = (file, file.Length - CheckpointHeader.ChecksumBytes);
        if (_stateEndOffset < CheckpointHeader.SizeBytes)
            throw new StorageCorruptException(file.Name, file.Length, "the checkpoint is truncated");
        FillOrFlushBuffer();
        Header = CheckpointHeader.Decode(_unreadBytes.Span) ?? throw new StorageCorruptException(file.Name, 0, "the checkpoint's header is damaged");
        _unreadBytes = _unreadBytes[CheckpointHeader.SizeBytes..];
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
    public static void VerifyStoredChecksum(IStorageFile file, uint computedChecksum)
    {
        Span<byte> storedChecksum = stackalloc byte[CheckpointHeader.ChecksumBytes];
        file.ReadExactly(file.Length - storedChecksum.Length, storedChecksum);
        if (BinaryPrimitives.ReadUInt32LittleEndian(storedChecksum) != computedChecksum)
            throw new StorageCorruptException(file.Name, 0, "the checkpoint's checksum does not match");
    }

    /// <summary>Skips the rest of the state, and checks all bytes that were read.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    /// <exception cref="StorageIoException">The file has a later version, or the device failed.</exception>
    public void Verify()
    {
        while (_fileOffset < _stateEndOffset)
            FillOrFlushBuffer();
        VerifyStoredChecksum(_file, _checksum);
        if (Header.FileVersion != CheckpointHeader.CurrentFileVersion)
            throw new StorageIoException($"The checkpoint {_file.Name} has version {Header.FileVersion}, which needs a later version of RaftKv.");
    }

    public override int ReadByte()
    {
        byte value = 0;
        return Read(new Span<byte>(ref value)) == 0 ? -1 : value;
    }

    // Fills the whole destination, as a file does. Code that ignores the count would otherwise fail only once its state outgrows the buffer.
    public override int Read(Span<byte> buffer)
    {
        int totalBytesRead = 0;
        while (totalBytesRead < buffer.Length && (!_unreadBytes.IsEmpty || _fileOffset < _stateEndOffset))
        {
            if (_unreadBytes.IsEmpty)
                FillOrFlushBuffer();
            int count = Math.Min(buffer.Length - totalBytesRead, _unreadBytes.Length);
            _unreadBytes.Span[..count].CopyTo(buffer[totalBytesRead..]);
            _unreadBytes = _unreadBytes[count..];
            totalBytesRead += count;
        }
        return totalBytesRead;
    }

    protected override void FillOrFlushBufferCore()
    {
        Memory<byte> chunk = _buffer.AsMemory(0, (int)Math.Min(BufferBytes, _stateEndOffset - _fileOffset));
        _file.ReadExactly(_fileOffset, chunk.Span);
        _checksum = Crc32C.Compute(_checksum, chunk.Span);
        (_unreadBytes, _fileOffset) = (chunk, _fileOffset + chunk.Length);
    }
}
