using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace RaftKv.Etcd.Listening;

/// <summary>Turns on TCP keep-alive with etcd's period, so that firewalls do not forget the connection of an idle watch.</summary>
/// <remarks>Unlike <see cref="TcpKeepaliveConfigurator"/>, it sets no user timeout, which would disconnect a watcher that stops reading.</remarks>
internal static class ClientKeepaliveConfigurator
{
    private const int PeriodSeconds = 30;

    public static void Enable(ConnectionContext connection)
    {
        if (connection.LocalEndPoint is not IPEndPoint || connection.Features.Get<IConnectionSocketFeature>()?.Socket is not { } socket)
            return;
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, PeriodSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, PeriodSeconds);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The client has already disconnected, which the first read reports. Or the system lacks an option, and its default applies.
        }
    }
}
