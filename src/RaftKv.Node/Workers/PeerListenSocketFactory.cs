using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>Opens the socket on which the other members reach a node.</summary>
internal static class PeerListenSocketFactory
{
    /// <summary>Returns a listening socket, or null if the node is configured without one.</summary>
    /// <exception cref="RaftKvException">The address is taken or cannot be bound.</exception>
    public static Socket? Open(RaftNodeOptions options)
    {
        // A simulated member has Peers too, but must not open a socket.
        if (options.Connections is not null || options.TestHooks is not null)
            return null;
        if (options.ListenSocket is not null || options.Listen is not null)
            return Open(options.ListenSocket, options.Listen, options.UsesDiscovery);
        IPEndPoint[] endPoints = [.. options.ParsedPeers?.ListenCandidates(Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any) ?? []];
        for (int i = 0; i < endPoints.Length; i++)
        {
            try
            {
                return Open(null, endPoints[i], isDualStack: true);
            }
            catch (RaftKvException) when (i < endPoints.Length - 1)
            {
                // Another replica on this machine uses that address, so try the next.
            }
        }

        return null;
    }

    private static Socket Open(Socket? socket, IPEndPoint? endPoint, bool isDualStack)
    {
        try
        {
            if (socket is null)
            {
                socket = new ListenerSocket(endPoint!.AddressFamily);
                if (isDualStack && endPoint.Address.Equals(IPAddress.IPv6Any))
                    socket.DualMode = true;
                socket.Bind(endPoint);
            }
            socket.Listen(ConnectionAcceptor.ListenBacklog);
            return socket;
        }
        catch (SocketException e)
        {
            socket?.Dispose();
            throw CreateListenError(endPoint, e);
        }
    }

    /// <summary>Creates the error for a failure to listen on an address, or on a socket that the application provided.</summary>
    public static RaftKvException CreateListenError(IPEndPoint? endPoint, SocketException error)
    {
        string reason = error.SocketErrorCode == SocketError.AddressAlreadyInUse ? "it is in use" : error.Message;
        string address = endPoint?.ToString() ?? "the given socket";
        return new RaftKvException($"The node cannot listen on {address}: {reason}.", WriteOutcome.NotApplied, null, error)
        {
            Error = RaftKvError.AddressUnavailable,
        };
    }
}
