using System.Buffers.Binary;
using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Transport;

/// <summary>
/// The body of <see cref="FrameKind.ConfigurationAnnouncement"/>: the group and the index (8 bytes each), a committed flag (1 byte, 0 or 1), and the
/// configuration as encoded by <see cref="ConfigurationCodec"/>.
/// </summary>
internal static class ConfigurationFrameCodec
{
    private const int FixedFieldsBytes = 17;
    private const int CommittedFlagOffset = 16;

    public static void AddFrame(OutgoingFrameBuffer frames, MemberNotice announcement) =>
        frames.AddFrame(FrameKind.ConfigurationAnnouncement, Encode(announcement));

    public static byte[] Encode(MemberNotice announcement)
    {
        byte[] encodedConfiguration = ConfigurationCodec.Encode(announcement.Configuration);
        byte[] body = new byte[FixedFieldsBytes + encodedConfiguration.Length];
        BinaryPrimitives.WriteInt64LittleEndian(body, announcement.Group.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(8), announcement.Index.Value);
        body[CommittedFlagOffset] = announcement.IsCommitted ? (byte)1 : (byte)0;
        encodedConfiguration.CopyTo(body, FixedFieldsBytes);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MemberNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FixedFieldsBytes)
            return null;
        long group = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        long index = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
        if (group < 0 || index < 0 || bytes[CommittedFlagOffset] > 1
            || !ConfigurationCodec.TryDecode(bytes[FixedFieldsBytes..], out Configuration configuration))
            return null;
        return new MemberNotice(new GroupId(group), new LogIndex(index), bytes[CommittedFlagOffset] == 1, configuration);
    }
}
