using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Messages;

/// <summary>Encodes and decodes the bodies of snapshot offers and reports.</summary>
internal static class SnapshotBodyCodec
{
    public static int Measure(SnapshotOffer offer) =>
        checked(2 * sizeof(long) + sizeof(int) + ConfigurationCodec.Encode(offer.Configuration).Length);

    public static void Write(SnapshotOffer offer, ref RaftWireWriter writer)
    {
        writer.WriteLogPosition(offer.AtLeast);
        writer.WriteLengthPrefixedBytes(ConfigurationCodec.Encode(offer.Configuration));
    }

    public static void Write(SnapshotReport report, ref RaftWireWriter writer)
    {
        writer.WriteBool(report.Failed);
        writer.WriteInt64(report.ReceivedBytes);
    }

    /// <summary>Reads an offer. Returns null if its configuration is invalid.</summary>
    public static SnapshotOffer? ReadOffer(MessageHeader header, ref RaftWireReader reader)
    {
        LogPosition requiredPosition = reader.ReadLogPosition();
        if (!ConfigurationCodec.TryDecode(reader.ReadLengthPrefixedBytes().Span, out Configuration configuration))
            return null;
        return new SnapshotOffer
        {
            Header = header,
            AtLeast = requiredPosition,
            Configuration = configuration,
        };
    }

    public static SnapshotReport ReadReport(MessageHeader header, ref RaftWireReader reader) => new()
    {
        Header = header,
        Failed = reader.ReadBool(),
        ReceivedBytes = reader.ReadInt64(),
    };
}
