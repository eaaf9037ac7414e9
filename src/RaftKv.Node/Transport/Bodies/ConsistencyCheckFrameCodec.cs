using System.Buffers;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The body of <see cref="FrameKind.ConsistencyCheck"/>: a 1-byte kind (1 for a member's digest, 2 for the majority's); the group, the term and index
/// of the attestation entry, and the sender's incarnation, 8 bytes each; then the digest.
/// </summary>
internal static class ConsistencyCheckFrameCodec
{
    private const byte MemberDigestKind = 1;
    private const byte MajorityDigestKind = 2;
    private const int HeaderBytes = 33;

    public static void AddFrame(OutgoingFrameBuffer frames, AttestationNotice message)
    {
        frames.BeginFrame();
        Write(frames, message);
        frames.EndFrame(FrameKind.ConsistencyCheck);
    }

    public static void Write(IBufferWriter<byte> frames, AttestationNotice message)
    {
        RaftWireWriter writer = new(frames.GetSpan(HeaderBytes + message.Digest.Length));
        SliceNotice? memberDigest = message as SliceNotice;
        writer.WriteByte(memberDigest is null ? MajorityDigestKind : MemberDigestKind);
        writer.WriteInt64(message.Group.Value);
        writer.WriteLogPosition(message.Position);
        writer.WriteInt64(memberDigest?.Incarnation ?? 0);
        writer.WriteBytes(message.Digest.Span);
        frames.Advance(writer.BytesWritten);
    }

    /// <summary>Decodes a body and copies the digest. Returns null if the body is malformed.</summary>
    public static AttestationNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        RaftWireReader reader = new(bytes);
        byte kind = reader.ReadByte();
        long group = reader.ReadInt64();
        LogPosition position = reader.ReadLogPosition();
        long incarnation = reader.ReadInt64();
        if (reader.HasFailed || group < 0 || !position.CanBelongToEntry || reader.RemainingLength > SliceDigest.BytesMax)
            return null;
        byte[] digest = reader.ReadToEnd().ToArray();
        return kind switch
        {
            MemberDigestKind => new SliceNotice(new GroupId(group), position, incarnation, digest),
            MajorityDigestKind when digest.Length > 0 && incarnation == 0 => new VerdictNotice(new GroupId(group), position, digest),
            _ => null,
        };
    }
}
