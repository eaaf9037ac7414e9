using System.Text;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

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
        byte[] body = new byte[Math.Min(BodyBytesMax, FixedFieldsBytes + LeaderAddress.Length + reason.Length)];
        RaftWireWriter writer = new(body);
        writer.WriteByte((byte)Status);
        writer.WriteInt64(Leader.Value);
        writer.WriteShortAscii(LeaderAddress);
        writer.WriteBytes(reason.AsSpan(0, body.Length - writer.BytesWritten));
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MembershipResponse? Decode(ReadOnlySpan<byte> body)
    {
        RaftWireReader reader = new(body);
        MembershipResponse response = new(
            (MembershipResponseStatus)reader.ReadByte(), new NodeId(reader.ReadInt64()), LeaderAddress: reader.ReadShortAscii(),
            Reason: Encoding.UTF8.GetString(reader.ReadToEnd()));
        return reader.HasFailed || !Enum.IsDefined(response.Status) || response.Leader.Value < 0 ? null : response;
    }
}
