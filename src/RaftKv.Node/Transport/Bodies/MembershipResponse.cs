using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.MembershipResponse"/>: the outcome of a request, and the leader.</summary>
/// <param name="Status">The outcome.</param>
/// <param name="Leader">The leader that the responding member knows, if any.</param>
/// <param name="LeaderAddress">The leader's address, or empty if unknown.</param>
/// <param name="Reason">Why the request failed, or empty on success.</param>
/// <remarks>
/// <code>verdict: 1, leader or 0: 8, length of its address: 1, the address in ASCII, the reason in UTF-8 to the end</code>
/// </remarks>
internal sealed record MembershipResponse(MembershipResponseStatus Status, NodeId Leader, string LeaderAddress, string Reason)
{
    public const int BodyBytesMax = 4096;

    private const int FixedFieldsBytes = 10;

    public byte[] Encode()
    {
        byte[] reason = Encoding.UTF8.GetBytes(Reason);
        int reasonOffset = FixedFieldsBytes + LeaderAddress.Length;
        byte[] body = new byte[Math.Min(BodyBytesMax, reasonOffset + reason.Length)];
        body[0] = (byte)Status;
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(1), Leader.Value);
        body[9] = (byte)LeaderAddress.Length;
        Encoding.ASCII.GetBytes(LeaderAddress, body.AsSpan(FixedFieldsBytes));
        reason.AsSpan(0, body.Length - reasonOffset).CopyTo(body.AsSpan(reasonOffset));
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MembershipResponse? Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length < FixedFieldsBytes || body.Length < FixedFieldsBytes + body[9] || !Enum.IsDefined((MembershipResponseStatus)body[0]))
            return null;
        long leader = BinaryPrimitives.ReadInt64LittleEndian(body[1..]);
        return leader < 0 ? null : new MembershipResponse(
            (MembershipResponseStatus)body[0],
            new NodeId(leader),
            Encoding.ASCII.GetString(body.Slice(FixedFieldsBytes, body[9])),
            Encoding.UTF8.GetString(body[(FixedFieldsBytes + body[9])..]));
    }
}
