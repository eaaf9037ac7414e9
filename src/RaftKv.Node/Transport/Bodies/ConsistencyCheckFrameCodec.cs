using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Raft;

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
        int length = HeaderBytes + message.Digest.Length;
        Span<byte> body = frames.GetSpan(length);
        SliceNotice? memberDigest = message as SliceNotice;
        body[0] = memberDigest is null ? MajorityDigestKind : MemberDigestKind;
        BinaryPrimitives.WriteInt64LittleEndian(body[1..], message.Group.Value);
        LogPositionCodec.Encode(body[9..], message.Position);
        BinaryPrimitives.WriteInt64LittleEndian(body[25..], memberDigest?.Incarnation ?? 0);
        message.Digest.Span.CopyTo(body[HeaderBytes..]);
        frames.Advance(length);
    }

    /// <summary>Decodes a body and copies the digest. Returns null if the body is malformed.</summary>
    public static AttestationNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length is < HeaderBytes or > HeaderBytes + SliceDigest.BytesMax)
            return null;
        long group = BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]);
        long incarnation = BinaryPrimitives.ReadInt64LittleEndian(bytes[25..]);
        if (group < 0 || LogPositionCodec.Decode(bytes[9..]) is not { } position)
            return null;
        byte[] digest = bytes[HeaderBytes..].ToArray();
        return bytes[0] switch
        {
            MemberDigestKind => new SliceNotice(new GroupId(group), position, incarnation, digest),
            MajorityDigestKind when digest.Length > 0 && incarnation == 0 => new VerdictNotice(new GroupId(group), position, digest),
            _ => null,
        };
    }
}
