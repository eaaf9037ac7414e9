using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Reads a peer's urgent connection after the handshake. It never waits for the node.</summary>
internal sealed class UrgentPeerReceiver(
    TcpTransportOptions options, NodeId peer, PeerConnection connection, ITransportReceiver receiver, MainConnectionMonitor mainConnection)
{
    private const int BodyBytesMax = 2 * UrgentTraffic.QueueBytesMax;

    private readonly PeerFrameHandler _frames = new(options, peer, connection);

    private bool IsMainConnectionDelivering => mainConnection.IsDelivering(options.ElectionTimeout, ConnectionTime.Now);

    /// <inheritdoc cref="PeerReceiver.Run"/>
    public FrameReadStatus Run()
    {
        while (true)
        {
            FrameReadStatus status = FrameReader.Read(connection, connection.Format, BodyBytesMax, out FrameKind kind, out byte[] body);
            if (status != FrameReadStatus.Done)
                return status;
            receiver.Received(peer, PeerFrameCodec.HeaderBytes + body.Length);
            if (!TryHandleFrame(kind, body))
                return FrameReadStatus.Malformed;
        }
    }

    private bool TryHandleFrame(FrameKind kind, byte[] body) => kind switch
    {
        FrameKind.Messages => TryHandleMessages(body),
        FrameKind.Datagram => TryHandleDatagram(body),
        FrameKind.IdentityUpdate => _frames.TryHandleIdentityUpdate(body),
        _ => kind == FrameKind.Keepalive,
    };

    private bool TryHandleMessages(byte[] body)
    {
        List<Message> messages = [];
        if (!_frames.TryReadMessages(body, messages) || !messages.TrueForAll(UrgentTraffic.Includes))
            return false;
        if (messages.Count > 0 && IsMainConnectionDelivering)
            options.UrgentReceiver!.ReceiveUrgentCopies(messages);
        return true;
    }

    private bool TryHandleDatagram(byte[] body)
    {
        if (DatagramFrameCodec.Decode(body) is not var (group, datagram))
            return false;
        if (IsMainConnectionDelivering)
            receiver.DatagramHeard(peer, group, datagram);
        return true;
    }
}
