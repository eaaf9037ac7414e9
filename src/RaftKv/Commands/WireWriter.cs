using System.Buffers.Binary;

namespace RaftKv.Commands;

/// <summary>
/// Writes fixed and variable-length fields into one array: all fields are written twice, and the first time, before <see cref="Begin()"/>, they are
/// only counted.
/// </summary>
internal sealed class WireWriter
{
    private byte[]? _buffer;

    // What it wrote before, to be written over.
    private byte[] _used = [];
    private long _counted;

    // Where in the array its bytes begin.
    private int _start;
    private bool _isShared;

    /// <summary>Writes fields, which are written twice.</summary>
    public static ReadOnlyMemory<byte> Write(Action<WireWriter> fields)
    {
        WireWriter writer = new();
        fields(writer);
        writer.Begin();
        fields(writer);
        return writer.Detach();
    }

    /// <summary>Bytes of the fields so far.</summary>
    public long Length { get; private set; }

    /// <summary>Makes room for what was counted, which is to be written once more.</summary>
    /// <exception cref="OverflowException">No array is that long.</exception>
    public void Begin()
    {
        _buffer = _used.Length >= Length ? _used : GC.AllocateUninitializedArray<byte>(checked((int)Length));
        (_counted, Length, _start) = (Length, 0, 0);
    }

    /// <summary>As <see cref="Begin()"/>, in an array that others have a part of: it is not used again.</summary>
    public void Begin(byte[] shared, int start)
    {
        (_buffer, _isShared) = (shared, true);
        (_counted, Length, _start) = (Length, 0, start);
    }

    /// <summary>Begins anew: what was written is read by nobody any more, and its memory is used again.</summary>
    public void Reuse()
    {
        if (_buffer is not null && !_isShared)
            _used = _buffer;
        (_buffer, Length, _isShared) = (null, 0, false);
    }

    public void Byte(byte value)
    {
        if (_buffer is not null)
            _buffer[_start + Length] = value;
        Length++;
    }

    /// <summary>Makes the first byte at least as high as a value.</summary>
    public void RaiseFirst(byte value)
    {
        if (_buffer is not null)
            _buffer[_start] = Math.Max(_buffer[_start], value);
    }

    public void Flag(bool value) => Byte(value ? (byte)1 : (byte)0);

    /// <summary>A non-negative number, seven bits a byte, low bits first.</summary>
    public void Varint(long value)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(value);
        ulong rest = (ulong)value;
        if (_buffer is { } buffer)
        {
            int at = _start + (int)Length;
            for (; rest >= 0x80; rest >>= 7)
                buffer[at++] = (byte)(rest | 0x80);
            buffer[at] = (byte)rest;
        }
        Length += long.Log2(value) / 7 + 1;
    }

    /// <summary>Any number, in eight bytes.</summary>
    public void Fixed(long value)
    {
        if (_buffer is not null)
            BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_start + (int)Length), value);
        Length += 8;
    }

    /// <summary>A lease's id, which is any number, or 0 for none, which takes one byte.</summary>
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

    /// <summary>What was written; the writer must not be used afterwards, unless by <see cref="Reuse"/>.</summary>
    public ReadOnlyMemory<byte> Detach()
    {
        Invariant.Check(_buffer is not null && Length == _counted);
        return _buffer.AsMemory(_start, (int)Length);
    }
}
