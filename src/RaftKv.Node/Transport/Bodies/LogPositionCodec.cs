using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>A log position in a frame: the term and the index, 8 bytes each.</summary>
internal static class LogPositionCodec
{
    public const int EncodedSize = 16;

    public static void Encode(Span<byte> bytes, LogPosition position)
    {
        BinaryPrimitives.WriteInt64LittleEndian(bytes, position.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], position.Index.Value);
    }

    /// <summary>Returns null if the position is not valid for an entry.</summary>
    public static LogPosition? Decode(ReadOnlySpan<byte> bytes)
    {
        long term = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        long index = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
        return term < 0 || index < 1 ? null : new LogPosition(new Term(term), new LogIndex(index));
    }
}
