using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.MembershipRequest"/>: a requested change to a group's membership.</summary>
/// <param name="Group">The group.</param>
/// <param name="Change">The requested change.</param>
/// <remarks>
/// <code>group: 8, kind: 1, member: 8, member replaced or 0: 8, length of the address or 0: 1, the address in ASCII</code>
/// Kinds 1 to 5 are configuration changes: add a learner, remove, add a witness, join and move. Kind 6 activates the newest log format and
/// has no member. Kind 7 looks up the member at the address, which the response returns in its leader field. Kind 9 makes the member the
/// leader. Kind 8 promotes a learner that has caught up, and the flag 0x80 forces a change.
/// </remarks>
internal sealed record MembershipRequest(GroupId Group, MembershipChange Change)
{
    public const int BodyBytesMax = FixedFieldsBytes + byte.MaxValue;

    private const int FixedFieldsBytes = 26;

    public byte[] Encode()
    {
        string address = Change.Address ?? "";
        byte[] body = new byte[FixedFieldsBytes + address.Length];
        BinaryPrimitives.WriteInt64LittleEndian(body, Group.Value);
        body[8] = Change.WireKindWithFlags;
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(9), Change.Node.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(17), Change.ReplacedNode.Value);
        body[25] = (byte)address.Length;
        Encoding.ASCII.GetBytes(address, body.AsSpan(FixedFieldsBytes));
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MembershipRequest? Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length < FixedFieldsBytes || body.Length != FixedFieldsBytes + body[25])
            return null;
        long group = BinaryPrimitives.ReadInt64LittleEndian(body);
        NodeId node = new(BinaryPrimitives.ReadInt64LittleEndian(body[9..]));
        NodeId replacedMember = new(BinaryPrimitives.ReadInt64LittleEndian(body[17..]));
        string? address = body[25] == 0 ? null : Encoding.ASCII.GetString(body[FixedFieldsBytes..]);
        MembershipChange? change = MembershipChange.FromWire(body[8], node, address, replacedMember);
        return group < 0 || change is null ? null : new MembershipRequest(new GroupId(group), change);
    }
}
