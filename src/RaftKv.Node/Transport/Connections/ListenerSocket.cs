using System.Net.Sockets;

namespace RaftKv.Node.Transport;

/// <summary>A TCP listener whose port can be bound again as soon as it is disposed of.</summary>
/// <remarks>
/// While the process starts a child process, the child holds a copy of every socket, and a closed listener keeps its port. On Linux, shutting the
/// listener down ends all copies. Other systems do not allow that for a listener.
/// </remarks>
internal sealed class ListenerSocket(AddressFamily family) : Socket(family, SocketType.Stream, ProtocolType.Tcp)
{
    protected override void Dispose(bool disposing)
    {
        try
        {
            if (disposing && OperatingSystem.IsLinux() && !SafeHandle.IsClosed)
                Shutdown(SocketShutdown.Receive);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The socket has never listened, or another thread has just closed it.
        }
        base.Dispose(disposing);
    }
}
