using System.Buffers;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Serving;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Encodes the notices that a custom <see cref="ITransport"/> carries, and delivers them to the peer's receiver.</summary>
/// <remarks>
/// Encode Raft messages with <see cref="Raft.Messages.MessageCodec"/>, and the configuration of a snapshot with
/// <see cref="Raft.Membership.ConfigurationCodec"/>. Later releases read these bytes. They have no checksum.
/// </remarks>
public static class NoticeCodec
{
    private const byte MembersKind = 1;
    private const byte RepairKind = 2;
    private const byte AttestationKind = 3;

    /// <summary>Encodes the notice of <see cref="ITransport.SendMembers"/>.</summary>
    public static byte[] Encode(MemberNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        return [MembersKind, .. ConfigurationFrameCodec.Encode(notice)];
    }

    /// <summary>Encodes the notice of <see cref="ITransport.SendRepair"/>.</summary>
    public static byte[] Encode(RepairNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        ArrayBufferWriter<byte> body = new();
        LogRepairFrameCodec.Write(body, notice);
        return [RepairKind, .. body.WrittenSpan];
    }

    /// <summary>Encodes the notice of <see cref="ITransport.SendAttestation"/>.</summary>
    public static byte[] Encode(AttestationNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        ArrayBufferWriter<byte> body = new();
        ConsistencyCheckFrameCodec.Write(body, notice);
        return [AttestationKind, .. body.WrittenSpan];
    }

    /// <summary>Decodes a notice of any kind, and passes it to the receiver.</summary>
    /// <param name="bytes">The result of <c>Encode</c>. The bytes are not kept.</param>
    /// <param name="from">The peer that sent the notice.</param>
    /// <param name="receiver">The receiver of this member.</param>
    /// <returns>False if the bytes are not a valid notice. Nothing was delivered then.</returns>
    public static bool TryDeliver(ReadOnlySpan<byte> bytes, NodeId from, ITransportReceiver receiver)
    {
        ArgumentNullException.ThrowIfNull(receiver);
        switch (bytes)
        {
            case [MembersKind, .. var body] when ConfigurationFrameCodec.Decode(body) is { } notice:
                receiver.MembersHeard(from, notice);
                return true;
            case [RepairKind, .. var body] when LogRepairFrameCodec.Decode(body) is { } notice:
                receiver.RepairHeard(from, notice);
                return true;
            case [AttestationKind, .. var body] when ConsistencyCheckFrameCodec.Decode(body) is { } notice:
                receiver.AttestationHeard(from, notice);
                return true;
            default:
                return false;
        }
    }
}
