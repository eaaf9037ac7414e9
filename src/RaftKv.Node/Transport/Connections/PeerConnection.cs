using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// A byte stream to another member, with or without TLS. One thread reads, and one thread at a time writes. Calls block, because the completions of
/// asynchronous sockets depend on the thread pool.
/// </summary>
/// <remarks>A network or peer failure throws <see cref="IOException"/> or <see cref="SocketException"/>.</remarks>
internal sealed class PeerConnection(ConnectionStream rawStream, EndPoint? remoteAddress, EndPoint? localAddress) : IDisposable
{
    private readonly ConnectionStream _rawStream = rawStream;
    private readonly ReceiveBuffer _receiveBuffer = new();
    private SslStream? _tlsStream;
    private string? _closeReason;

    /// <summary>The peer's address, or null if unknown.</summary>
    public EndPoint? RemoteAddress => remoteAddress;

    /// <summary>The address at which the peer can dial this member, or null if unknown.</summary>
    public EndPoint? LocalAddress => localAddress;

    /// <summary>The frame format negotiated in the handshake.</summary>
    public WireFormat Format { get; set; }

    /// <summary>The log formats that the peer's build supports, once it has reported them.</summary>
    public LogFormatRange? PeerLogFormats { get; set; }

    /// <summary>Whether the peer that opened it has <c>LeaseReads</c> on.</summary>
    public bool PeerHasLeaseReads { get; set; }

    /// <summary>The peer's statement about its process and its directory, or null if it sent none.</summary>
    public MemberIdentityInfo? PeerIdentity { get; set; }

    /// <summary>The URIs in the peer's certificate, or null without TLS.</summary>
    public IReadOnlyList<string>? PeerCertificateUris { get; set; }

    /// <summary>The subject of the peer's certificate, or null if no certificate was verified.</summary>
    public string? PeerCertificateSubject { get; set; }

    /// <summary>Called when the connection is disposed of.</summary>
    public Action? OnDisposed { get; set; }

    /// <summary>The bytes that tie a proof of the secret to this connection. Empty without <see cref="SelfSignedTlsHandshake"/>.</summary>
    public byte[] ChannelBinding { get; set; } = [];

    /// <summary>Why this side or its stream closed the connection, or null if neither did.</summary>
    public string? CloseReason => _closeReason ?? _rawStream.FailureReason;

    /// <summary>Whether this side has sent a refusal.</summary>
    public bool HasSentRefusal { get; set; }

    /// <summary>The received bytes that have not been consumed.</summary>
    public ReceiveBuffer ReceiveBuffer => _receiveBuffer;

    /// <summary>Whether anything can be sent. False if a TLS handshake was started and failed.</summary>
    public bool CanSend => _tlsStream is null || _tlsStream.IsAuthenticated;

    public bool HasTls => _tlsStream is { IsAuthenticated: true };

    /// <inheritdoc cref="ConnectionStream.TimeSinceLastReceive"/>
    public TimeSpan TimeSinceLastReceive => _rawStream.TimeSinceLastReceive;

    /// <summary>Whether bytes that <see cref="TrySend"/> accepted are still buffered. <see cref="Send"/> sends them first.</summary>
    public bool HasUnsentBytes => _rawStream.HasUnsentBytes;

    private Stream ActiveStream => _tlsStream ?? (Stream)_rawStream;

    /// <summary>Creates a connection over a socket. The port is the one that this member listens on, or 0 if it does not listen.</summary>
    public static PeerConnection FromSocket(Socket socket, int listenPort)
    {
        // A member that listens on all interfaces is reachable at this connection's local address.
        IPAddress? localIp = (socket.LocalEndPoint as IPEndPoint)?.Address;
        IPEndPoint? localAddress = localIp is null ? null : new(localIp.IsIPv4MappedToIPv6 ? localIp.MapToIPv4() : localIp, listenPort);
        return new PeerConnection(new SocketStream(socket), socket.RemoteEndPoint, localAddress);
    }

    /// <summary>Routes all further traffic through TLS. The caller performs the handshake. Call it before the connection is first used.</summary>
    public SslStream BeginTls() => _tlsStream = new SslStream(_rawStream, leaveInnerStreamOpen: false);

    /// <summary>Sets a callback that <see cref="TryReceiveMoreBytes"/> invokes whenever bytes arrive, and twice a second while none do.</summary>
    public void SetReceivePollCallback(Action callback) => _rawStream.OnPollCompleted = callback;

    /// <summary>
    /// Enables TCP keepalive, so that the kernel closes the connection if the other machine is unreachable. That does not detect a frozen process.
    /// </summary>
    public void EnableTcpKeepalive(TimeSpan idleTimeout) => _rawStream.EnableTcpKeepalive(idleTimeout);

    /// <inheritdoc cref="ConnectionStream.FirstReceivedByte"/>
    public byte? FirstReceivedByte => _rawStream.FirstReceivedByte;

    /// <summary>Waits for the first byte without consuming it. Returns null if the peer closes first.</summary>
    public byte? PeekFirstByte()
    {
        Span<byte> firstByte = stackalloc byte[1];
        int count = _rawStream.Peek(firstByte);
        ThrowIfClosed();
        return count == 0 ? null : firstByte[0];
    }

    /// <summary>Waits for more bytes. Returns false if the peer has closed.</summary>
    public bool TryReceiveMoreBytes()
    {
        int count;
        try
        {
            count = ActiveStream.Read(_receiveBuffer.GetFreeSpan());
        }
        catch (Exception e) when (CloseReason is { } reason)
        {
            throw new IOException(reason, e);
        }
        ThrowIfClosed();
        _receiveBuffer.AdvanceWritePosition(count);
        return count > 0;
    }

    /// <summary>
    /// Sends without blocking, and returns the number of bytes accepted. TLS accepts all or none, and may buffer some (<see cref="HasUnsentBytes"/>).
    /// </summary>
    public int TrySend(ReadOnlySpan<byte> bytes)
    {
        try
        {
            if (_tlsStream is null)
                return _rawStream.TrySend(bytes);
            if (HasUnsentBytes)
                return 0;
            _rawStream.IsWriteNonBlocking = true;
            _tlsStream.Write(bytes);
            return bytes.Length;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            Close(e.GetBaseException().Message);
            return 0;
        }
        finally
        {
            _rawStream.IsWriteNonBlocking = false;
        }
    }

    /// <summary>Blocks until all bytes are sent.</summary>
    public void Send(ReadOnlySpan<byte> bytes)
    {
        try
        {
            _rawStream.Flush();
            if (!bytes.IsEmpty)
                ActiveStream.Write(bytes);
        }
        catch (Exception e) when (CloseReason is { } reason)
        {
            throw new IOException(reason, e);
        }
    }

    /// <inheritdoc cref="ConnectionStream.LingerBeforeClose"/>
    public void LingerBeforeClose() => _rawStream.LingerBeforeClose();

    /// <summary>Aborts the connection, so that pending and later calls fail. May be called from any thread.</summary>
    public void Close(string reason)
    {
        _closeReason ??= _rawStream.FailureReason ?? reason;
        _rawStream.Abort();
    }

    /// <summary>Closes the connection. The owner calls it when the connection is no longer in use.</summary>
    public void Dispose()
    {
        OnDisposed?.Invoke();
        _tlsStream?.Dispose();
        _rawStream.Dispose();
        _rawStream.Abort();
    }

    // Throws the real reason, because a socket that this side closed looks as if the peer had closed it.
    private void ThrowIfClosed()
    {
        if (CloseReason is { } reason)
            throw new IOException(reason);
    }
}
