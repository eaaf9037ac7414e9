using System.Net;
using System.Net.Sockets;

namespace RaftKv.Load.Clusters;

/// <summary>Sockets and ports of this machine.</summary>
internal static class Loopback
{
    /// <summary>A socket at an address, or at a port that the system chooses.</summary>
    public static Socket Bind(EndPoint? address = null)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(address ?? new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    /// <summary>A value for the setting <c>Peers</c>, with free ports.</summary>
    public static string FreePeers(int count) => string.Join(',', FreePorts(count).Select(static port => $"127.0.0.1:{port}"));

    /// <summary>Different ports that nobody listens on.</summary>
    public static int[] FreePorts(int count)
    {
        Socket[] sockets = [.. Enumerable.Range(0, count).Select(_ => Bind())];
        int[] ports = [.. sockets.Select(socket => ((IPEndPoint)socket.LocalEndPoint!).Port)];
        foreach (Socket socket in sockets)
            socket.Dispose();
        return ports;
    }
}
