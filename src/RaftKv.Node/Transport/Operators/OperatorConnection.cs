using System.Net.Sockets;

namespace RaftKv.Node.Transport;

/// <summary>Either end of an operator's connection. Each message is one frame and has its own deadline.</summary>
internal sealed class OperatorConnection : IOperatorConnection
{
    // Large enough for a store's largest value in Base64.
    private const int MessageBytesMax = 32 * 1024 * 1024;

    private readonly PeerConnection _connection;
    private readonly OutgoingFrameBuffer _frames;
    private readonly ConnectionDeadlineTimer _deadlineTimer;
    private readonly CancellationTokenRegistration _cancelRegistration;

    public OperatorConnection(
        PeerConnection connection, string remoteAddress, TimeProvider clock, TimeSpan timeout, CancellationToken cancellationToken)
    {
        (_connection, Remote, _frames) = (connection, remoteAddress, new OutgoingFrameBuffer(connection.Format));
        _deadlineTimer = new ConnectionDeadlineTimer(clock, connection, timeout, "it did not respond in time");
        _cancelRegistration = cancellationToken.UnsafeRegister(
            static state => ((PeerConnection)state!).Close("the request was cancelled"), connection);
    }

    public string Remote { get; }

    /// <inheritdoc cref="PeerConnection.PeerCertificateSubject"/>
    public string? CertificateSubject => _connection.PeerCertificateSubject;

    /// <summary>Why the other side refused this one; null until <see cref="Receive"/> has thrown for that reason.</summary>
    public HandshakeRefusal? Refusal { get; private set; }

    public void Send(ReadOnlySpan<byte> message)
    {
        if (message.Length > MessageBytesMax)
            throw new IOException($"the message exceeds the limit of {MessageBytesMax} bytes");
        _frames.Clear();
        _frames.AddFrame(FrameKind.OperatorMessage, message);
        RunWithDeadline(() =>
        {
            _connection.Send(_frames.WrittenMemory.Span);
            return [];
        });
    }

    public byte[] Receive() => RunWithDeadline(() =>
        (FrameReader.Read(_connection, _connection.Format, MessageBytesMax, out FrameKind kind, out byte[] body), kind) switch
        {
            (FrameReadStatus.Done, FrameKind.OperatorMessage) => body,
            (FrameReadStatus.Done, FrameKind.Refusal) =>
                throw new IOException((Refusal = HandshakeRefusal.Receive(_connection, _connection.Format, body)).Text),
            (FrameReadStatus.Done, _) => throw new IOException(FrameReader.DescribeFailure(FrameReadStatus.Malformed)),
            (var status, _) => throw new IOException(FrameReader.DescribeFailure(status)),
        });

    /// <summary>Waits for the peer to close first. Over HTTP/2, closing is a reset, which may overtake the last response.</summary>
    public void WaitForPeerToClose()
    {
        try
        {
            Receive();
        }
        catch (IOException)
        {
            // This is the expected end of the connection.
        }
    }

    public void Dispose()
    {
        _cancelRegistration.Dispose();
        _deadlineTimer.Dispose();
        _connection.Dispose();
    }

    private byte[] RunWithDeadline(Func<byte[]> operation)
    {
        _deadlineTimer.Start();
        try
        {
            return operation();
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            throw new IOException(_connection.CloseReason ?? e.Message, e);
        }
        finally
        {
            _deadlineTimer.Stop();
        }
    }
}
