using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Routes each incoming connection to the part of the transport that serves its purpose.</summary>
/// <param name="options">The transport's options.</param>
/// <param name="receiver">Receives the messages.</param>
/// <param name="snapshotServer">Serves snapshots.</param>
/// <param name="probeProtocol">Responds to probes.</param>
/// <param name="findSender">Finds the sender to a node; null if the node is not a peer.</param>
internal sealed class InboundConnectionRouter(
    TcpTransportOptions options, ITransportReceiver receiver, SnapshotServer snapshotServer, DiscoveryProbeProtocol probeProtocol,
    Func<NodeId, PeerSender?> findSender)
    : IInboundConnectionHandler
{
    private readonly MembershipServer _membershipServer = new(options);
    private readonly OperatorServer _operatorServer = new(options);

    public string Serve(PeerConnection connection, ConnectionPurpose purpose, NodeId from, string remoteAddress, CancellationToken stopping)
    {
        switch (purpose)
        {
            case ConnectionPurpose.Membership:
                return _membershipServer.Serve(connection, from, findSender(from) is not null, stopping);
            case ConnectionPurpose.Discovery:
                return probeProtocol.ServeProbe(connection);
            case ConnectionPurpose.Operator:
                return _operatorServer.Serve(connection, remoteAddress, stopping);
            case ConnectionPurpose.Snapshot:
                return snapshotServer.Serve(connection, from, stopping);
            default:
                options.ConnectionLog.PeerAccepted(from, remoteAddress);
                return ReceiveMessages(connection, from, stopping);
        }
    }

    private string ReceiveMessages(PeerConnection connection, NodeId from, CancellationToken stopping)
    {
        PeerSender? sender = findSender(from);
        sender?.InboundConnections.OnOpened(connection.PeerHasLeaseReads);
        sender?.SkipReconnectBackoff();
        try
        {
            FrameReadStatus status = new PeerReceiver(options, from, connection, receiver).Run(stopping);
            return status == FrameReadStatus.NeedMore ? "" : connection.CloseReason ?? FrameReader.DescribeFailure(status);
        }
        finally
        {
            sender?.InboundConnections.OnClosed();
            findSender(from)?.SkipReconnectBackoff();
        }
    }
}
