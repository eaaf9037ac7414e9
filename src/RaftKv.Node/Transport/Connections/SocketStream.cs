using System.Net.Sockets;

namespace RaftKv.Node.Transport;

/// <summary>A connection over a socket. It is used synchronously, because asynchronous sockets depend on the thread pool.</summary>
internal sealed class SocketStream : ConnectionStream
{
    private const int CloseDrainWaitsMax = 2;
    private const int CloseDrainReadsMax = 64;

    private readonly Socket _socket;

    public SocketStream(Socket socket)
    {
        _socket = socket;
        _socket.NoDelay = true;
        _socket.Blocking = false;
    }

    public override int TrySend(ReadOnlySpan<byte> bytes)
    {
        int sentBytes = _socket.Send(bytes, SocketFlags.None, out SocketError error);
        return error == SocketError.Success ? sentBytes : error == SocketError.WouldBlock ? 0 : throw new SocketException((int)error);
    }

    public override void EnableTcpKeepalive(TimeSpan idleTimeout) => TcpKeepaliveConfigurator.Enable(_socket, idleTimeout);

    // Drains the socket first. Closing it with unread bytes sends a reset, and a peer on Windows then discards its own unread data (RFC 9112, 9.6).
    public override void LingerBeforeClose()
    {
        Span<byte> discardBuffer = stackalloc byte[4096];
        try
        {
            _socket.Shutdown(SocketShutdown.Send);
            for ((int waitCount, int readCount) = (0, 0); waitCount < CloseDrainWaitsMax && readCount < CloseDrainReadsMax; readCount++)
            {
                int? count = TryReceive(discardBuffer, isPeek: false);
                if (count == 0)
                    return;
                waitCount += count is null ? 1 : 0;
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection has ended, which is what this method waits for.
        }
    }

    public override void Abort() => _socket.Dispose();

    protected override void WaitUntilWritable() => _socket.Poll(PollTimeout, SelectMode.SelectWrite);

    protected override int? TryReceive(Span<byte> buffer, bool isPeek)
    {
        _socket.Poll(PollTimeout, SelectMode.SelectRead);
        int count = _socket.Receive(buffer, isPeek ? SocketFlags.Peek : SocketFlags.None, out SocketError error);
        return error == SocketError.Success ? count : error == SocketError.WouldBlock ? null : throw new SocketException((int)error);
    }
}
