using System.Buffers.Binary;
using RaftKv.Storage;

namespace RaftKv.Commands;

/// <summary>
/// Writes fixed and variable-length fields into one array. The caller writes all fields twice. The first pass, before <see cref="Begin()"/>, only
/// measures them.
/// </summary>
internal sealed class FieldWriter
{
    private byte[]? _buffer;

    // The previous buffer, kept for reuse.
    private byte[] _spareBuffer = [];
    private long _measuredLength;

    // The offset of this writer's bytes in the array.
    private int _start;
    private bool _isShared;

    /// <summary>Runs both passes, and returns the bytes.</summary>
    public static ReadOnlyMemory<byte> Write(Action<FieldWriter> fields)
    {
        FieldWriter writer = new();
        fields(writer);
        writer.Begin();
        fields(writer);
        return writer.Detach();
    }

    /// <summary>The number of bytes measured or written so far.</summary>
    public long Length { get; private set; }

    /// <summary>Provides a buffer of the measured size, and starts the second pass.</summary>
    /// <exception cref="OverflowException">The size exceeds the maximum length of an array.</exception>
    public void Begin()
    {
        _buffer = _spareBuffer.Length >= Length ? _spareBuffer : GC.AllocateUninitializedArray<byte>(checked((int)Length));
        (_measuredLength, Length, _start) = (Length, 0, 0);
    }

    /// <summary>Like <see cref="Begin()"/>, but writes into a part of a shared array, which is never reused.</summary>
    public void Begin(byte[] shared, int start)
    {
        (_buffer, _isShared) = (shared, true);
        (_measuredLength, Length, _start) = (Length, 0, start);
    }

    /// <summary>Resets the writer and reuses its buffer. The bytes written earlier must no longer be in use.</summary>
    public void Reuse()
    {
        if (_buffer is not null && !_isShared)
            _spareBuffer = _buffer;
        (_buffer, Length, _isShared) = (null, 0, false);
    }

    public void Byte(byte value)
    {
        if (_buffer is not null)
            _buffer[_start + Length] = value;
        Length++;
    }

    /// <summary>Sets the first byte to the given value, unless it is already greater.</summary>
    public void RaiseFirstByte(byte value)
    {
        if (_buffer is not null)
            _buffer[_start] = Math.Max(_buffer[_start], value);
    }

    public void Flag(bool value) => Byte(value ? (byte)1 : (byte)0);

    /// <summary>Writes a non-negative number with seven bits per byte, low bits first.</summary>
    public void Varint(long value)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(value);
        Length += _buffer is null ? Varints.Length((ulong)value) : Varints.Write(_buffer.AsSpan(_start + (int)Length), (ulong)value);
    }

    /// <summary>Writes a number in eight bytes.</summary>
    public void Fixed(long value)
    {
        if (_buffer is not null)
            BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_start + (int)Length), value);
        Length += 8;
    }

    /// <summary>Writes a lease ID. The ID 0, which means no lease, takes only one byte.</summary>
    public void Lease(long id)
    {
        Flag(id != 0);
        if (id != 0)
            Fixed(id);
    }

    public void Bytes(ReadOnlySpan<byte> value)
    {
        Varint(value.Length);
        if (_buffer is not null)
            value.CopyTo(_buffer.AsSpan(_start + (int)Length));
        Length += value.Length;
    }

    /// <summary>Returns the written bytes. Call <see cref="Reuse"/> before using the writer again.</summary>
    public ReadOnlyMemory<byte> Detach()
    {
        Invariant.Check(_buffer is not null && Length == _measuredLength);
        return _buffer.AsMemory(_start, (int)Length);
    }
}
