using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The body of <see cref="FrameKind.ConfigurationAnnouncement"/>: the group and the index (8 bytes each), a committed flag (1 byte, 0 or 1), and the
/// configuration as encoded by <see cref="ConfigurationCodec"/>.
/// </summary>
internal static class ConfigurationFrameCodec
{
    private const int FixedFieldsBytes = 17;

    public static void AddFrame(OutgoingFrameBuffer frames, MemberNotice announcement) =>
        frames.AddFrame(FrameKind.ConfigurationAnnouncement, Encode(announcement));

    public static byte[] Encode(MemberNotice announcement)
    {
        byte[] encodedConfiguration = ConfigurationCodec.Encode(announcement.Configuration);
        byte[] body = new byte[FixedFieldsBytes + encodedConfiguration.Length];
        RaftWireWriter writer = new(body);
        writer.WriteInt64(announcement.Group.Value);
        writer.WriteInt64(announcement.Index.Value);
        writer.WriteBool(announcement.IsCommitted);
        writer.WriteBytes(encodedConfiguration);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MemberNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        RaftWireReader reader = new(bytes);
        long group = reader.ReadInt64();
        long index = reader.ReadInt64();
        bool isCommitted = reader.ReadBool();
        if (reader.HasFailed || group < 0 || index < 0 || !ConfigurationCodec.TryDecode(reader.ReadToEnd(), out Configuration configuration))
            return null;
        return new MemberNotice(new GroupId(group), new LogIndex(index), isCommitted, configuration);
    }
}
