using System.Buffers.Binary;
using RaftKv.Storage;

namespace RaftKv.Commands;

/// <summary>
/// Writes fixed and variable-length fields into one array. The caller writes all fields twice. The first pass, before <see cref="BeginWritePass()"/>,
/// only measures them.
/// </summary>
internal sealed class FieldWriter
{
    private byte[]? _buffer;

    // The previous buffer, kept for reuse.
    private byte[] _spareBuffer = [];
    private long _measuredLength;

    // The offset of this writer's bytes in the array.
    private int _startOffset;
    private bool _isBufferShared;

    /// <summary>Runs both passes, and returns the bytes.</summary>
    public static ReadOnlyMemory<byte> MeasureAndWrite(Action<FieldWriter> writeFields)
    {
        FieldWriter writer = new();
        writeFields(writer);
        writer.BeginWritePass();
        writeFields(writer);
        return writer.GetWrittenBytes();
    }

    /// <summary>The number of bytes measured or written so far.</summary>
    public long Length { get; private set; }

    /// <summary>Provides a buffer of the measured size, and starts the second pass.</summary>
    /// <exception cref="OverflowException">The size exceeds the maximum length of an array.</exception>
    public void BeginWritePass()
    {
        _buffer = _spareBuffer.Length >= Length ? _spareBuffer : GC.AllocateUninitializedArray<byte>(checked((int)Length));
        (_measuredLength, Length, _startOffset) = (Length, 0, 0);
    }

    /// <summary>Like <see cref="BeginWritePass()"/>, but writes into a part of a shared array, which is never reused.</summary>
    public void BeginWritePass(byte[] sharedBuffer, int startOffset)
    {
        (_buffer, _isBufferShared) = (sharedBuffer, true);
        (_measuredLength, Length, _startOffset) = (Length, 0, startOffset);
    }

    /// <summary>Resets the writer and reuses its buffer. The bytes written earlier must no longer be in use.</summary>
    public void Reset()
    {
        if (_buffer is not null && !_isBufferShared)
            _spareBuffer = _buffer;
        (_buffer, Length, _isBufferShared) = (null, 0, false);
    }

    public void WriteByte(byte value)
    {
        if (_buffer is not null)
            _buffer[_startOffset + Length] = value;
        Length++;
    }

    /// <summary>Sets the first byte to the given value, unless it is already greater.</summary>
    public void EnsureFirstByteAtLeast(byte value)
    {
        if (_buffer is not null)
            _buffer[_startOffset] = Math.Max(_buffer[_startOffset], value);
    }

    public void WriteFlag(bool value) => WriteByte(value ? (byte)1 : (byte)0);

    /// <summary>Writes a non-negative number with seven bits per byte, low bits first.</summary>
    public void WriteVarint(long value)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(value);
        Length += _buffer is null ? Varints.EncodedLength((ulong)value) : Varints.Write(_buffer.AsSpan(_startOffset + (int)Length), (ulong)value);
    }

    /// <summary>Writes a number in eight bytes.</summary>
    public void WriteInt64(long value)
    {
        if (_buffer is not null)
            BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_startOffset + (int)Length), value);
        Length += 8;
    }

    /// <summary>Writes a lease ID. The ID 0, which means no lease, takes only one byte.</summary>
    public void WriteLeaseId(long id)
    {
        WriteFlag(id != 0);
        if (id != 0)
            WriteInt64(id);
    }

    public void WriteBytes(ReadOnlySpan<byte> value)
    {
        WriteVarint(value.Length);
        if (_buffer is not null)
            value.CopyTo(_buffer.AsSpan(_startOffset + (int)Length));
        Length += value.Length;
    }

    /// <summary>Returns the written bytes. Call <see cref="Reset"/> before using the writer again.</summary>
    public ReadOnlyMemory<byte> GetWrittenBytes()
    {
        Invariant.Check(_buffer is not null && Length == _measuredLength);
        return _buffer.AsMemory(_startOffset, (int)Length);
    }
}
