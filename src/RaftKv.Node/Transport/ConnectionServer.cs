using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Routes each incoming connection to the part of the transport that serves its purpose.</summary>
/// <param name="options">The transport's options.</param>
/// <param name="receiver">Receives the messages.</param>
/// <param name="snapshots">Serves snapshots.</param>
/// <param name="probes">Responds to probes.</param>
/// <param name="senderTo">Finds the sender to a node; null if the node is not a peer.</param>
internal sealed class ConnectionServer(
    TcpTransportOptions options, ITransportReceiver receiver, SnapshotServer snapshots, DiscoveryProbes probes, Func<NodeId, PeerSender?> senderTo)
    : IConnectionServer
{
    private readonly MembershipServer _membership = new(options);
    private readonly OperatorServer _operators = new(options);

    public string Serve(PeerConnection connection, ConnectionPurpose purpose, NodeId from, string remote, CancellationToken stopping)
    {
        switch (purpose)
        {
            case ConnectionPurpose.Membership:
                return _membership.Serve(connection, from, senderTo(from) is not null, stopping);
            case ConnectionPurpose.Discovery:
                return probes.Serve(connection);
            case ConnectionPurpose.Operator:
                return _operators.Serve(connection, remote, stopping);
            case ConnectionPurpose.Snapshot:
                return snapshots.Serve(connection, from, stopping);
            default:
                options.Journal.PeerAccepted(from, remote);
                return ReceiveMessages(connection, from, stopping);
        }
    }

    private string ReceiveMessages(PeerConnection connection, NodeId from, CancellationToken stopping)
    {
        PeerSender? sender = senderTo(from);
        sender?.Inbound.Opened(connection.PeerHasLeaseReads);
        sender?.RetryNow();
        try
        {
            FrameStatus status = new PeerReceiver(options, from, connection, receiver).Run(stopping);
            return status == FrameStatus.NeedMore ? "" : connection.CloseReason ?? FrameReader.Describe(status);
        }
        finally
        {
            sender?.Inbound.Closed();
            senderTo(from)?.RetryNow();
        }
    }
}
