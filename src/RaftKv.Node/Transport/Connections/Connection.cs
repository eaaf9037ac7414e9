using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// A connection with another member: bytes in, bytes out, plain or by TLS. One thread reads and one at a time writes, and both wait in the
/// call: the completions of asynchronous sockets need the process's pool.
/// </summary>
/// <remarks>What the network or the other side does ends a call with an <see cref="IOException"/> or a <see cref="SocketException"/>.</remarks>
internal sealed class Connection(ConnectionStream plain, EndPoint? remote, EndPoint? own) : IDisposable
{
    private readonly ConnectionStream _plain = plain;
    private readonly ArrivedBytes _arrived = new();
    private SslStream? _tls;
    private string? _closeReason;

    /// <summary>Where the other side is; null when that cannot be told.</summary>
    public EndPoint? Remote => remote;

    /// <summary>At which address the other side can dial this member; null when that cannot be told.</summary>
    public EndPoint? Own => own;

    /// <summary>How frames look once the handshake has ended.</summary>
    public WireFormat Format { get; set; }

    /// <summary>The log formats that the other side's build speaks, once it has said so.</summary>
    public LogFormatRange? PeerFormats { get; set; }

    /// <summary>Whether the peer that opened it has <c>LeaseReads</c> on.</summary>
    public bool PeerHasLeaseReads { get; set; }

    /// <summary>What the other side said of its process and its directory; null when it said nothing.</summary>
    public MemberStatement? PeerStatement { get; set; }

    /// <summary>The URIs that the other side's certificate names; null without TLS.</summary>
    public IReadOnlyList<string>? PeerNames { get; set; }

    /// <summary>What proofs of the secret cover, so that they hold on this connection alone; empty without <see cref="SecretTls"/>.</summary>
    public byte[] ChannelBinding { get; set; } = [];

    /// <summary>Why this side or its stream broke the connection, in words; null when they did not.</summary>
    public string? CloseReason => _closeReason ?? _plain.Failure;

    /// <summary>Whether the shared secret was proved with its unstretched key, as earlier releases do.</summary>
    public bool HasPlainProof { get; set; }

    /// <summary>Whether this side has sent a refusal.</summary>
    public bool HasRefused { get; set; }

    /// <summary>What has come and was not taken.</summary>
    public ArrivedBytes Arrived => _arrived;

    /// <summary>Whether the other side can be told something: not when TLS was begun and failed.</summary>
    public bool CanSend => _tls is null || _tls.IsAuthenticated;

    public bool HasTls => _tls is { IsAuthenticated: true };

    /// <inheritdoc cref="ConnectionStream.Silence"/>
    public TimeSpan Silence => _plain.Silence;

    /// <summary>Whether bytes that <see cref="TrySend"/> took still wait here. <see cref="Send"/> sends them first.</summary>
    public bool HasUnsent => _plain.HasUnsent;

    private Stream Stream => _tls ?? (Stream)_plain;

    /// <summary>A connection over a socket, of a member that listens on a port; 0 if it does not.</summary>
    public static Connection Over(Socket socket, int port)
    {
        // Who listens on all addresses of its machine is reached at the one that this connection uses.
        IPAddress? local = (socket.LocalEndPoint as IPEndPoint)?.Address;
        IPEndPoint? own = local is null ? null : new(local.IsIPv4MappedToIPv6 ? local.MapToIPv4() : local, port);
        return new Connection(new SocketStream(socket), socket.RemoteEndPoint, own);
    }

    /// <summary>From now on everything goes through TLS, which the caller establishes. Before the first use of the connection.</summary>
    public SslStream BeginTls() => _tls = new SslStream(_plain, leaveInnerStreamOpen: false);

    /// <summary>Has <see cref="Receive"/> do something whenever bytes have come, and twice a second while none do.</summary>
    public void WhileReceiving(Action act) => _plain.Waited = act;

    /// <summary>Has the kernel break the connection when the other machine is silent. That does not notice a process that stands still.</summary>
    public void ProbeByKernel(TimeSpan silenceMax) => _plain.ProbeByKernel(silenceMax);

    /// <summary>Waits for the first byte and leaves it where it is; null when the other side closed instead.</summary>
    public byte? Peek()
    {
        Span<byte> first = stackalloc byte[1];
        int count = _plain.Peek(first);
        ThrowIfClosed();
        return count == 0 ? null : first[0];
    }

    /// <summary>Waits for more bytes; false when the other side has closed.</summary>
    public bool Receive()
    {
        int count;
        try
        {
            count = Stream.Read(_arrived.Room());
        }
        catch (Exception e) when (CloseReason is { } reason)
        {
            throw new IOException(reason, e);
        }
        ThrowIfClosed();
        _arrived.Add(count);
        return count > 0;
    }

    /// <summary>Takes bytes without waiting; returns how many. TLS takes all or none, and may leave some unsent (<see cref="HasUnsent"/>).</summary>
    public int TrySend(ReadOnlySpan<byte> bytes)
    {
        try
        {
            if (_tls is null)
                return _plain.TrySend(bytes);
            if (HasUnsent)
                return 0;
            _plain.KeepsUnsent = true;
            _tls.Write(bytes);
            return bytes.Length;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            Close(e.GetBaseException().Message);
            return 0;
        }
        finally
        {
            _plain.KeepsUnsent = false;
        }
    }

    /// <summary>Sends all of it.</summary>
    public void Send(ReadOnlySpan<byte> bytes)
    {
        try
        {
            _plain.Flush();
            if (!bytes.IsEmpty)
                Stream.Write(bytes);
        }
        catch (Exception e) when (CloseReason is { } reason)
        {
            throw new IOException(reason, e);
        }
    }

    /// <inheritdoc cref="ConnectionStream.Linger"/>
    public void Linger() => _plain.Linger();

    /// <summary>Breaks the connection; whoever uses it notices. May be called from any thread.</summary>
    public void Close(string reason)
    {
        _closeReason ??= _plain.Failure ?? reason;
        _plain.Break();
    }

    /// <summary>Closes the connection; called by its owner when nobody uses it any more.</summary>
    public void Dispose()
    {
        _tls?.Dispose();
        _plain.Dispose();
        _plain.Break();
    }

    // A socket that this side closed looks as if the other side had.
    private void ThrowIfClosed()
    {
        if (CloseReason is { } reason)
            throw new IOException(reason);
    }
}
