using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>
/// Provides duplex streams between members instead of TCP (<see cref="MemberOptionsBase.Connections"/>). The member handles everything else over
/// them: authentication, TLS, joining, discovery, repair and snapshots.
/// </summary>
/// <remarks>
/// Both methods and the streams are called on the thread pool. An exception closes one connection and is logged, and a call that hangs is abandoned.
/// The member then reconnects.
/// </remarks>
public interface IConnectionProvider
{
    /// <summary>
    /// Opens a stream to an address, where <see cref="AcceptAsync"/> returns the other end. Called concurrently for different addresses.
    /// </summary>
    /// <param name="address">A member's address from the options or the cluster. The provider defines its meaning.</param>
    /// <param name="cancellationToken">Cancels the attempt. It does not affect a stream that was already returned.</param>
    /// <remarks>
    /// If no process listens at the address, throw a <see cref="System.Net.Sockets.SocketException"/> with <c>ConnectionRefused</c>, as sockets do.
    /// The members then replace a dead leader without waiting for the election timeout.
    /// </remarks>
    ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken);

    /// <summary>
    /// Opens a stream like <see cref="DialAsync(EndPoint, CancellationToken)"/>. Implement this overload too if opening a stream needs a response
    /// from the other process, as an HTTP upgrade does.
    /// </summary>
    /// <param name="address">A member's address from the options or the cluster.</param>
    /// <param name="accepted">
    /// Call this when the other machine has accepted the connection. Empty members can then tell a paused member from an absent one, and wait for
    /// it before they bootstrap a cluster.
    /// </param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    ValueTask<MemberConnection> DialAsync(EndPoint address, Action accepted, CancellationToken cancellationToken) =>
        DialAsync(address, cancellationToken);

    /// <summary>Waits for the next stream that another member has dialed. Called again as soon as it returns.</summary>
    /// <param name="cancellationToken">Cancelled when the member stops.</param>
    ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken);
}
