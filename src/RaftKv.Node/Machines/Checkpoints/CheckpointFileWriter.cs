using System.Buffers.Binary;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>Writes a checkpoint file through a small buffer.</summary>
internal sealed class CheckpointFileWriter : CheckpointStream
{
    private readonly IStorageFile _file;
    private readonly byte[] _buffer = new byte[BufferBytes];
    private int _bufferedBytes = CheckpointHeader.SizeBytes;
    private long _fileOffset;
    private uint _checksum;

    private CheckpointFileWriter(IStorageFile file) => _file = file;

    public override bool CanWrite => true;

    /// <summary>Writes and flushes a whole checkpoint, and returns its size.</summary>
    public static long Write(IStorageFile file, CheckpointHeader header, Action<Stream> saveState)
    {
        using CheckpointFileWriter writer = new(file);
        header.EncodeInto(writer._buffer);
        try
        {
            saveState(writer);
        }
        finally
        {
            // A full disk only postpones the checkpoint, even if a serializer has wrapped the exception.
            writer.ThrowIfFailed();
        }
        Span<byte> checksum = stackalloc byte[CheckpointHeader.ChecksumBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(checksum, Crc32C.Compute(writer._checksum, writer._buffer.AsSpan(0, writer._bufferedBytes)));
        writer.Write(checksum);
        writer.FillOrFlushBuffer();
        file.Flush();
        return writer._fileOffset;
    }

    public override void WriteByte(byte value) => Write(new ReadOnlySpan<byte>(in value));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            if (_bufferedBytes == BufferBytes)
                FillOrFlushBuffer();
            int count = Math.Min(buffer.Length, BufferBytes - _bufferedBytes);
            buffer[..count].CopyTo(_buffer.AsSpan(_bufferedBytes));
            _bufferedBytes += count;
            buffer = buffer[count..];
        }
    }

    protected override void FillOrFlushBufferCore()
    {
        _file.Write(_fileOffset, _buffer.AsSpan(0, _bufferedBytes));
        _checksum = Crc32C.Compute(_checksum, _buffer.AsSpan(0, _bufferedBytes));
        (_fileOffset, _bufferedBytes) = (_fileOffset + _bufferedBytes, 0);
    }
}
