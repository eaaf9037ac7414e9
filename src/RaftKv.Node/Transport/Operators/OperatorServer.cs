namespace RaftKv.Node.Transport;

/// <summary>Admits operators that present the same credentials as a member, and passes them to the layer above the node.</summary>
internal sealed class OperatorServer(TcpTransportOptions options)
{
    // Limits concurrent operator connections, because each takes a thread.
    private const int ConcurrentConnectionsMax = 16;

    // The timeout for each message. It is needed because a stalled backup download keeps the store from reclaiming space.
    private static readonly TimeSpan MessageTimeout = TimeSpan.FromMinutes(1);

    private int _activeConnectionCount;

    /// <summary>Serves one connection. Returns why it was closed, or an empty string if it ended normally.</summary>
    public string Serve(PeerConnection connection, string remoteAddress, CancellationToken stopping)
    {
        try
        {
            OperatorHandler? handler = options.GetOperatorHandler?.Invoke();
            HandshakeRefusal? refusal = Interlocked.Increment(ref _activeConnectionCount) > ConcurrentConnectionsMax
                ? new("too many operators are connected")
                : handler is null ? new("it serves no operators on this port", HandshakeRefusalCode.OperatorsNotServed)
                : RefuseIfUnsecured(connection);
            if (refusal is not null)
            {
                HandshakeRefusal.Send(connection, connection.Format, refusal.Text, refusal.Code);
                return refusal.Text;
            }
            using OperatorConnection operatorConnection = new(connection, remoteAddress, options.Clock, MessageTimeout, stopping);
            operatorConnection.Send([]);
            handler!(operatorConnection, stopping);
            operatorConnection.WaitForPeerToClose();
            return "";
        }
        finally
        {
            Interlocked.Decrement(ref _activeConnectionCount);
        }
    }

    // The handshakes have checked the secret if there is one, and the certificate if there is TLS. Without TLS the proof of the secret
    // would not cover the requests that follow it.
    private HandshakeRefusal? RefuseIfUnsecured(PeerConnection connection) =>
        options.SharedSecret is null && options.Certificates is not { TrustsAnybody: false }
            ? new("its cluster has neither a shared secret nor certificates, so it serves no operators", HandshakeRefusalCode.Unsecured)
        : connection.HasTls ? null
        : new("it serves operators over TLS only");
}
