using System.Buffers.Binary;

namespace RaftKv.EtcdFiles.Messages;

/// <summary>Iterates over the fields of a protobuf message. It never throws: malformed input ends the iteration.</summary>
internal ref struct ProtoReader(ReadOnlySpan<byte> message)
{
    private const int VarintBytesMax = 10;

    private ReadOnlySpan<byte> _rest = message;

    /// <summary>Whether the input was malformed.</summary>
    public bool IsMalformed { get; private set; }

    /// <summary>The number of the current field.</summary>
    public int Field { get; private set; }

    /// <summary>Whether the current field is length-delimited instead of numeric.</summary>
    public bool IsBytes { get; private set; }

    public ulong Number { get; private set; }

    public ReadOnlySpan<byte> Bytes { get; private set; }

    /// <summary>The bytes as text.</summary>
    public readonly string Text => System.Text.Encoding.UTF8.GetString(Bytes);

    public bool MoveNext()
    {
        if (_rest.IsEmpty || IsMalformed)
            return false;
        Number = 0;
        Bytes = default;
        if (!TryReadVarint(out ulong tag) || tag >> 3 is 0 or > int.MaxValue)
            return Fail();
        (Field, IsBytes) = ((int)(tag >> 3), (tag & 7) == 2);
        switch (tag & 7)
        {
            case 0:
                bool isComplete = TryReadVarint(out ulong number);
                Number = number;
                return isComplete || Fail();
            case 1 when _rest.Length >= sizeof(ulong):
                Number = BinaryPrimitives.ReadUInt64LittleEndian(_rest);
                _rest = _rest[sizeof(ulong)..];
                return true;
            case 2 when TryReadVarint(out ulong length) && length <= (ulong)_rest.Length:
                Bytes = _rest[..(int)length];
                _rest = _rest[(int)length..];
                return true;
            case 5 when _rest.Length >= sizeof(uint):
                Number = BinaryPrimitives.ReadUInt32LittleEndian(_rest);
                _rest = _rest[sizeof(uint)..];
                return true;
            default:
                return Fail();
        }
    }

    private bool Fail()
    {
        IsMalformed = true;
        return false;
    }

    private bool TryReadVarint(out ulong number)
    {
        number = 0;
        for (int index = 0; index < Math.Min(VarintBytesMax, _rest.Length); index++)
        {
            number |= (ulong)(_rest[index] & 0x7F) << (7 * index);
            if (_rest[index] < 0x80)
            {
                _rest = _rest[(index + 1)..];
                return true;
            }
        }
        return false;
    }
}
