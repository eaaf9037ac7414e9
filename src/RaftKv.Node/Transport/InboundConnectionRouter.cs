using System.Net.Sockets;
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
            case ConnectionPurpose.UrgentMessages:
                return findSender(from) is { } sender ? ReceiveUrgentCopies(connection, from, sender.InboundConnections) : "";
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
            FrameReadStatus status = new PeerReceiver(options, from, connection, receiver, sender?.InboundConnections.MainConnection).Run(stopping);
            return status == FrameReadStatus.NeedMore ? "" : connection.CloseReason ?? FrameReader.DescribeFailure(status);
        }
        finally
        {
            sender?.InboundConnections.OnClosed();
            findSender(from)?.SkipReconnectBackoff();
        }
    }

    private string ReceiveUrgentCopies(PeerConnection connection, NodeId from, InboundConnectionTracker inbound)
    {
        inbound.OnOpened(connection.PeerHasLeaseReads);
        try
        {
            FrameReadStatus status = new UrgentPeerReceiver(options, from, connection, receiver, inbound.MainConnection).Run();
            return status == FrameReadStatus.NeedMore ? "" : connection.CloseReason ?? FrameReader.DescribeFailure(status);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            // The main connection reports whatever has ended both, and the dialer reports the loss of this one alone.
            return "";
        }
        finally
        {
            inbound.OnClosed();
        }
    }
}
