using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Checks the frames that both of a peer's connections carry. A method returns false if the connection must end.</summary>
internal sealed class PeerFrameHandler(TcpTransportOptions options, NodeId peer, PeerConnection connection)
{
    public bool TryReadMessages(ReadOnlySpan<byte> body, List<Message> messages)
    {
        while (body.Length >= sizeof(uint))
        {
            uint length = BinaryPrimitives.ReadUInt32LittleEndian(body);
            body = body[sizeof(uint)..];
            if (length > body.Length
                || MessageCodec.TryRead(body[..(int)length], out Message? message) != OperationStatus.Done
                || message!.From != peer || message.To != options.Self)
            {
                return false;
            }
            messages.Add(message);
            body = body[(int)length..];
        }
        return body.IsEmpty;
    }

    public bool TryHandleIdentityUpdate(ReadOnlySpan<byte> body)
    {
        if (!MemberIdentityInfo.TryDecode(body, out MemberIdentityInfo? identityInfo) || identityInfo is null)
            return false;
        connection.PeerIdentity = identityInfo;
        options.IdentityTracker?.RecordOriginsDigest(peer, identityInfo);
        if (options.IdentityTracker?.FindClusterMismatch(peer, identityInfo) is not { } mismatch)
            return true;
        connection.Close(mismatch);
        return false;
    }
}
