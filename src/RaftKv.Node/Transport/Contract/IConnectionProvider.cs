using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>
/// Gives a member duplex streams to the others, in place of TCP (<see cref="RaftNodeOptions.Connections"/>). The member does all the rest over
/// them: authentication, TLS, joining, discovery, repair and state transfer.
/// </summary>
/// <remarks>
/// Both methods and the streams are called on the thread pool. What they throw ends one connection and is logged; what hangs is given up. The
/// member then connects anew.
/// </remarks>
public interface IConnectionProvider
{
    /// <summary>Opens a stream whose other end <see cref="AcceptAsync"/> returns at an address. Called for several addresses at once.</summary>
    /// <param name="address">A member's address from the options or the cluster. Its meaning is the provider's.</param>
    /// <param name="cancellationToken">Gives the attempt up. It does not concern a stream that was returned.</param>
    /// <remarks>
    /// If no process listens at the address, throw a <see cref="System.Net.Sockets.SocketException"/> with <c>ConnectionRefused</c>, as sockets do.
    /// The members then replace a dead leader without waiting for the election timeout.
    /// </remarks>
    ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken);

    /// <summary>Waits for the next stream that another member has dialed. Called again as soon as it returns.</summary>
    /// <param name="cancellationToken">Cancelled when the member stops.</param>
    ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken);
}
