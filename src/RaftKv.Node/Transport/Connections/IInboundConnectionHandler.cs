using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Serves incoming connections. Called concurrently, with one thread for each connection.</summary>
internal interface IInboundConnectionHandler
{
    /// <summary>Serves one connection until it ends.</summary>
    /// <param name="connection">The connection, after the handshake.</param>
    /// <param name="purpose">The purpose of the connection.</param>
    /// <param name="from">The dialer's ID.</param>
    /// <param name="remoteAddress">The dialer's address, for the log.</param>
    /// <param name="stopping">Cancelled when the transport stops.</param>
    /// <returns>Why the connection was closed, or an empty string if it ended normally.</returns>
    string Serve(PeerConnection connection, ConnectionPurpose purpose, NodeId from, string remoteAddress, CancellationToken stopping);
}
