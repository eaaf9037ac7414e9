using System.Buffers.Binary;

namespace RaftKv.EtcdFiles.Messages;

/// <summary>Iterates over the fields of a protobuf message. It never throws: malformed input ends the iteration.</summary>
internal ref struct ProtoReader(ReadOnlySpan<byte> message)
{
    private const int VarintBytesMax = 10;

    private ReadOnlySpan<byte> _remainingBytes = message;

    /// <summary>Whether the input was malformed.</summary>
    public bool IsMalformed { get; private set; }

    /// <summary>The number of the current field.</summary>
    public int FieldNumber { get; private set; }

    /// <summary>Whether the current field is length-delimited instead of numeric.</summary>
    public bool IsLengthDelimited { get; private set; }

    public ulong NumberValue { get; private set; }

    public ReadOnlySpan<byte> Bytes { get; private set; }

    /// <summary>The bytes as text.</summary>
    public readonly string Text => System.Text.Encoding.UTF8.GetString(Bytes);

    public bool MoveNext()
    {
        if (_remainingBytes.IsEmpty || IsMalformed)
            return false;
        NumberValue = 0;
        Bytes = default;
        if (!TryReadVarint(out ulong tag) || tag >> 3 is 0 or > int.MaxValue)
            return MarkMalformed();
        (FieldNumber, IsLengthDelimited) = ((int)(tag >> 3), (tag & 7) == 2);
        switch (tag & 7)
        {
            case 0:
                bool isComplete = TryReadVarint(out ulong number);
                NumberValue = number;
                return isComplete || MarkMalformed();
            case 1 when _remainingBytes.Length >= sizeof(ulong):
                NumberValue = BinaryPrimitives.ReadUInt64LittleEndian(_remainingBytes);
                _remainingBytes = _remainingBytes[sizeof(ulong)..];
                return true;
            case 2 when TryReadVarint(out ulong length) && length <= (ulong)_remainingBytes.Length:
                Bytes = _remainingBytes[..(int)length];
                _remainingBytes = _remainingBytes[(int)length..];
                return true;
            case 5 when _remainingBytes.Length >= sizeof(uint):
                NumberValue = BinaryPrimitives.ReadUInt32LittleEndian(_remainingBytes);
                _remainingBytes = _remainingBytes[sizeof(uint)..];
                return true;
            default:
                return MarkMalformed();
        }
    }

    private bool MarkMalformed()
    {
        IsMalformed = true;
        return false;
    }

    private bool TryReadVarint(out ulong number)
    {
        number = 0;
        for (int index = 0; index < Math.Min(VarintBytesMax, _remainingBytes.Length); index++)
        {
            number |= (ulong)(_remainingBytes[index] & 0x7F) << (7 * index);
            if (_remainingBytes[index] < 0x80)
            {
                _remainingBytes = _remainingBytes[(index + 1)..];
                return true;
            }
        }
        return false;
    }
}
