using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>Opens a node's additional listening sockets: those in the options, and the wildcard address of the other address family.</summary>
internal static class AdditionalListenSocketFactory
{
    /// <exception cref="RaftKvException">A configured address is in use or cannot be bound.</exception>
    public static List<Socket> Open(Socket? primarySocket, RaftNodeOptions options)
    {
        List<Socket> additionalSockets = [];
        try
        {
            foreach (IPEndPoint endPoint in options.AlsoListen)
                additionalSockets.Add(Listen(endPoint));
        }
        catch (SocketException e)
        {
            additionalSockets.ForEach(socket => socket.Dispose());
            throw PeerListenSocketFactory.CreateListenError(options.AlsoListen[additionalSockets.Count], e);
        }
        // A socket that the application provided is used as it is, without a second address family.
        Socket[] openedSockets = primarySocket is null || primarySocket == options.ListenSocket
            ? [.. additionalSockets]
            : [primarySocket, .. additionalSockets];
        foreach (IPEndPoint endPoint in openedSockets.Select(WildcardOfOtherAddressFamily).OfType<IPEndPoint>())
        {
            try
            {
                additionalSockets.Add(Listen(endPoint));
            }
            catch (SocketException)
            {
                // The machine lacks that family, or the port is in use there, perhaps by this node. The configured addresses still work.
            }
        }
        return additionalSockets;
    }

    private static IPEndPoint? WildcardOfOtherAddressFamily(Socket socket)
    {
        IPEndPoint endPoint = (IPEndPoint)socket.LocalEndPoint!;
        return endPoint.Address.Equals(IPAddress.Any) ? new IPEndPoint(IPAddress.IPv6Any, endPoint.Port)
            : endPoint.Address.Equals(IPAddress.IPv6Any) && !socket.DualMode ? new IPEndPoint(IPAddress.Any, endPoint.Port)
            : null;
    }

    private static ListenerSocket Listen(IPEndPoint endPoint)
    {
        ListenerSocket socket = new(endPoint.AddressFamily);
        try
        {
            socket.Bind(endPoint);
            socket.Listen(ConnectionAcceptor.ListenBacklog);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
