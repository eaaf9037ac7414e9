using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// The log formats that a build supports, as carried in the hello and the welcome: oldest library, oldest machine, newest library and newest machine
/// version, 2 bytes each, little-endian. A build that omits the field supports only the first format.
/// </summary>
internal static class LogFormatRangeCodec
{
    public const int EncodedSize = 4 * sizeof(ushort);

    public static void Encode(Span<byte> destination, LogFormatRange formats)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(destination, (ushort)formats.Min.Library);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[2..], (ushort)formats.Min.Machine);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[4..], (ushort)formats.Max.Library);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[6..], (ushort)formats.Max.Machine);
    }

    /// <summary>Reads the field from the rest of a body. Returns null if it is not a valid range.</summary>
    public static LogFormatRange? Decode(ReadOnlySpan<byte> source)
    {
        if (source.IsEmpty)
            return LogFormatRange.First;
        if (source.Length < EncodedSize)
            return null;
        LogFormatRange formats = new(
            new LogFormat(BinaryPrimitives.ReadUInt16LittleEndian(source), BinaryPrimitives.ReadUInt16LittleEndian(source[2..])),
            new LogFormat(BinaryPrimitives.ReadUInt16LittleEndian(source[4..]), BinaryPrimitives.ReadUInt16LittleEndian(source[6..])));
        return formats.IsValid ? formats : null;
    }
}
