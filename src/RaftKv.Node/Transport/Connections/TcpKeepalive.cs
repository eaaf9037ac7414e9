using System.Net.Sockets;

namespace RaftKv;

/// <summary>Has the kernel notice a connection whose other end is gone. Left alone it takes a quarter of an hour, or for ever when idle.</summary>
internal static class TcpKeepalive
{
    // What Linux takes.
    private const int ProbesMax = 127;
    private const int IdleSecondsMax = 32767;

    private const int Tcp = (int)ProtocolType.Tcp;
    private const int LinuxUserTimeout = 18;
    private const int WindowsMaxRetransmissionTime = 5;
    private const int MacRetransmissionDropTime = 0x80;

    /// <summary>The connection breaks when the other machine has acknowledged neither bytes nor probes for so long.</summary>
    /// <param name="socket">A TCP socket.</param>
    /// <param name="silenceMax">Counted in whole seconds, and two at least.</param>
    public static void Enable(Socket socket, TimeSpan silenceMax)
    {
        int seconds = (int)Math.Clamp(Math.Ceiling(silenceMax.TotalSeconds), 2, IdleSecondsMax);
        int probes = Math.Min(seconds - seconds / 2, ProbesMax);
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, seconds - probes);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, probes);
            // No probes are sent while bytes wait for their acknowledgement. Each system has an option of its own for that case.
            if (OperatingSystem.IsLinux())
                socket.SetRawSocketOption(Tcp, LinuxUserTimeout, BitConverter.GetBytes(1000 * seconds));
            else if (OperatingSystem.IsWindows())
                socket.SetRawSocketOption(Tcp, WindowsMaxRetransmissionTime, BitConverter.GetBytes(seconds));
            else if (OperatingSystem.IsMacOS())
                socket.SetRawSocketOption(Tcp, MacRetransmissionDropTime, BitConverter.GetBytes(seconds));
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.ProtocolOption or SocketError.InvalidArgument
            or SocketError.OperationNotSupported)
        {
            // Some sandboxes and older systems lack one of them. The connection works all the same, with the system's own limits.
        }
    }
}
