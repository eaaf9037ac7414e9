using System.Buffers.Binary;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Machine;

/// <summary>A queue of commands in a temporary file, for one writer and one reader. It is never flushed, because no restart reads it.</summary>
/// <remarks>Each batch is one frame: its length, the checksum of its commands, and the commands.</remarks>
internal sealed class CommandSpool(IStorageFile file) : IDisposable
{
    private const int HeaderBytes = 2 * sizeof(int);

    private readonly FieldWriter _writer = new();
    private byte[] _frameBuffer = [];
    private long _writeOffset;
    private long _readOffset;

    /// <summary>The bytes that are written and not yet read.</summary>
    public long UnreadBytes => Volatile.Read(ref _writeOffset) - _readOffset;

    public void Write(ReadOnlySpan<Command> commands)
    {
        _writer.Reset();
        Encode(commands);
        int bodyLength = checked((int)_writer.Length);
        Span<byte> frame = ScratchBuffer.EnsureCapacity(ref _frameBuffer, HeaderBytes + bodyLength).AsSpan(0, HeaderBytes + bodyLength);
        _writer.BeginWritePass(_frameBuffer, HeaderBytes);
        Encode(commands);
        BinaryPrimitives.WriteInt32LittleEndian(frame, bodyLength);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[sizeof(int)..], Crc32C.Compute((uint)_writeOffset + 1, frame[HeaderBytes..]));
        file.Write(_writeOffset, frame);
        Volatile.Write(ref _writeOffset, _writeOffset + frame.Length);
    }

    /// <summary>Reads whole batches until they reach a size, or none is left.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    public Command[] Read(long bytesMax)
    {
        List<Command> commands = [];
        Span<byte> header = stackalloc byte[HeaderBytes];
        for (long endOffset = _readOffset + Math.Min(bytesMax, UnreadBytes); _readOffset < endOffset;)
        {
            file.ReadExactly(_readOffset, header);
            int bodyLength = BinaryPrimitives.ReadInt32LittleEndian(header);
            byte[] body = new byte[Math.Clamp(bodyLength, 0, Math.Max(0, UnreadBytes - HeaderBytes))];
            file.ReadExactly(_readOffset + HeaderBytes, body);
            if (body.Length == 0 || Crc32C.Compute((uint)_readOffset + 1, body) != BinaryPrimitives.ReadUInt32LittleEndian(header[sizeof(int)..]))
                throw new StorageCorruptException(file.Name, _readOffset, "the recorded commands are damaged");
            for (FieldReader reader = new(body); reader.RemainingBytes > 0;)
            {
                LogPosition position = new(new Term(reader.ReadVarint(long.MaxValue)), new LogIndex(reader.ReadVarint(long.MaxValue)));
                commands.Add(new Command(position, reader.ReadBytes(), (int)reader.ReadVarint(int.MaxValue)));
            }
            _readOffset += HeaderBytes + body.Length;
        }
        return [.. commands];
    }

    public void Dispose() => file.Dispose();

    private void Encode(ReadOnlySpan<Command> commands)
    {
        foreach (Command command in commands)
        {
            _writer.WriteVarint(command.Position.Term.Value);
            _writer.WriteVarint(command.Position.Index.Value);
            _writer.WriteBytes(command.Payload.Span);
            _writer.WriteVarint(command.Format);
        }
    }
}
