using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The log formats that a build supports, as carried in the hello and the welcome: oldest library, oldest machine, newest library and newest machine
/// version, 2 bytes each, little-endian. A build that omits the field supports only the first format.
/// </summary>
internal static class LogFormatRangeCodec
{
    public const int EncodedSize = 4 * sizeof(ushort);

    public static void Write(ref RaftWireWriter writer, LogFormatRange formats)
    {
        writer.WriteUInt16((ushort)formats.Min.Library);
        writer.WriteUInt16((ushort)formats.Min.Machine);
        writer.WriteUInt16((ushort)formats.Max.Library);
        writer.WriteUInt16((ushort)formats.Max.Machine);
    }

    /// <summary>Reads the field, unless the body ends before it. The caller checks whether the range is valid.</summary>
    public static LogFormatRange Read(ref RaftWireReader reader) => reader.IsAtEnd
        ? LogFormatRange.First
        : new(new LogFormat(reader.ReadUInt16(), reader.ReadUInt16()), new LogFormat(reader.ReadUInt16(), reader.ReadUInt16()));
}
