using RaftKv.Raft;
using RaftKv.Raft.Messages;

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
        RaftWireWriter writer = new(body);
        writer.WriteInt64(Group.Value);
        writer.WriteByte(Change.WireKindWithFlags);
        writer.WriteInt64(Change.Node.Value);
        writer.WriteInt64(Change.ReplacedNode.Value);
        writer.WriteShortAscii(address);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static MembershipRequest? Decode(ReadOnlySpan<byte> body)
    {
        RaftWireReader reader = new(body);
        long group = reader.ReadInt64();
        byte kind = reader.ReadByte();
        NodeId node = new(reader.ReadInt64());
        NodeId replacedMember = new(reader.ReadInt64());
        string address = reader.ReadShortAscii();
        if (reader.HasFailed || !reader.IsAtEnd || group < 0)
            return null;
        MembershipChange? change = MembershipChange.FromWire(kind, node, address.Length == 0 ? null : address, replacedMember);
        return change is null ? null : new MembershipRequest(new GroupId(group), change);
    }
}
