using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>Opens a node's additional listening sockets: those in the options, and the wildcard address of the other address family.</summary>
internal static class OtherListeners
{
    /// <exception cref="RaftKvException">A configured address is in use or cannot be bound.</exception>
    public static List<Socket> Open(Socket? first, RaftNodeOptions options)
    {
        List<Socket> others = [];
        try
        {
            foreach (IPEndPoint place in options.AlsoListen)
                others.Add(Listen(place));
        }
        catch (SocketException e)
        {
            others.ForEach(socket => socket.Dispose());
            throw Listener.Failure(options.AlsoListen[others.Count], e);
        }
        // A socket that the application provided is used as it is, without a second address family.
        Socket[] opened = first is null || first == options.ListenSocket ? [.. others] : [first, .. others];
        foreach (IPEndPoint place in opened.Select(OtherFamily).OfType<IPEndPoint>())
        {
            try
            {
                others.Add(Listen(place));
            }
            catch (SocketException)
            {
                // The machine lacks that family, or the port is in use there, perhaps by this node. The configured addresses still work.
            }
        }
        return others;
    }

    private static IPEndPoint? OtherFamily(Socket socket)
    {
        IPEndPoint place = (IPEndPoint)socket.LocalEndPoint!;
        return place.Address.Equals(IPAddress.Any) ? new IPEndPoint(IPAddress.IPv6Any, place.Port)
            : place.Address.Equals(IPAddress.IPv6Any) && !socket.DualMode ? new IPEndPoint(IPAddress.Any, place.Port)
            : null;
    }

    private static Socket Listen(IPEndPoint place)
    {
        Socket socket = new(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(place);
            socket.Listen(ConnectionAcceptor.Backlog);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
