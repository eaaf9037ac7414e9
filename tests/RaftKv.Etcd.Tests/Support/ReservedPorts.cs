using System.Net;
using System.Net.Sockets;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>
/// Keeps fixed ports for a server, though the system also gives them to outgoing connections. Linux passes over a port that is bound, and lets
/// a server bind it too as long as nobody listens there. Elsewhere the ports are only waited for.
/// </summary>
internal sealed class ReservedPorts : IDisposable
{
    private readonly List<Socket> _sockets = [];

    /// <summary>Waits until a port is free, which is a minute after the last connection from it.</summary>
    public Task AddAsync(int port) => Until.True(() => TryAdd(port), $"port {port} is free");

    public void Dispose() => _sockets.ForEach(socket => socket.Dispose());

    private bool TryAdd(int port)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            socket.Dispose();
            return false;
        }
        if (OperatingSystem.IsLinux())
            _sockets.Add(socket);
        else
            socket.Dispose();
        return true;
    }
}
