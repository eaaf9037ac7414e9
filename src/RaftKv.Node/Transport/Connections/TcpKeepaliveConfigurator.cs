using System.Net.Sockets;

namespace RaftKv;

/// <summary>Makes the kernel detect a dead peer quickly. By default that takes about 15 minutes, and never happens on an idle connection.</summary>
internal static class TcpKeepaliveConfigurator
{
    // The limits that Linux accepts.
    private const int ProbesMax = 127;
    private const int IdleSecondsMax = 32767;

    private const int TcpOptionLevel = (int)ProtocolType.Tcp;
    private const int LinuxUserTimeoutOption = 18;
    private const int WindowsMaxRetransmissionOption = 5;
    private const int MacRetransmissionDropOption = 0x80;

    /// <summary>Makes the connection fail if the other machine acknowledges neither data nor probes for the given time.</summary>
    /// <param name="socket">A TCP socket.</param>
    /// <param name="idleTimeout">Rounded up to whole seconds, and at least two.</param>
    public static void Enable(Socket socket, TimeSpan idleTimeout)
    {
        int idleSeconds = (int)Math.Clamp(Math.Ceiling(idleTimeout.TotalSeconds), 2, IdleSecondsMax);
        int probeCount = Math.Min(idleSeconds - idleSeconds / 2, ProbesMax);
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, idleSeconds - probeCount);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, probeCount);
            // No probes are sent while data is unacknowledged. Each system has its own option for that case.
            if (OperatingSystem.IsLinux())
                socket.SetRawSocketOption(TcpOptionLevel, LinuxUserTimeoutOption, BitConverter.GetBytes(1000 * idleSeconds));
            else if (OperatingSystem.IsWindows())
                socket.SetRawSocketOption(TcpOptionLevel, WindowsMaxRetransmissionOption, BitConverter.GetBytes(idleSeconds));
            else if (OperatingSystem.IsMacOS())
                socket.SetRawSocketOption(TcpOptionLevel, MacRetransmissionDropOption, BitConverter.GetBytes(idleSeconds));
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.ProtocolOption or SocketError.InvalidArgument
            or SocketError.OperationNotSupported)
        {
            // Some sandboxes and older systems lack one of these options. The connection still works, with the system's default timeouts.
        }
    }
}
