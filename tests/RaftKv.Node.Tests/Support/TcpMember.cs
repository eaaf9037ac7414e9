using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Support;

/// <summary>A TCP transport on 127.0.0.1 with a recorder behind it.</summary>
internal sealed class TcpMember : IAsyncDisposable
{
    private readonly Socket _socket;
    private TcpTransport? _transport;

    /// <param name="id">The member's ID.</param>
    /// <param name="port">The port to listen on. The default is an unused one.</param>
    public TcpMember(long id, ReservedPort? port = null)
    {
        Id = new NodeId(id);
        _socket = port?.Bind() ?? Loopback.Bind();
        Address = Loopback.AddressOf(_socket);
    }

    public NodeId Id { get; }

    public IPEndPoint Address { get; }

    public RecordingReceiver Received { get; } = new();

    public LineLogger Log { get; init; } = new();

    public TcpTransport Transport => _transport ?? throw new InvalidOperationException("The member was not started.");

    public ICertificateSource? Certificates { get; init; }

    public string? SharedSecret { get; init; }

    public string? PreviousSharedSecret { get; init; }

    public TimeSpan IdleTimeout { get; init; } = Until.WaitLimit;

    public ISnapshotSource? Snapshots { get; init; }

    public IMembershipHandler? Membership { get; init; }

    public LogFormatRange Formats { get; init; } = LogFormatRange.First;

    /// <summary>Provides and checks statements. The default is none, as in a transport without a node.</summary>
    public IClusterIdentityTracker? Register { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public TimeSpan HandshakeTimeout { get; init; } = Until.WaitLimit;

    public TimeSpan FrameTimeout { get; init; } = Until.WaitLimit;

    public TimeSpan SilenceTimeout { get; init; } = Until.WaitLimit;

    public bool LeaseReads { get; init; }

    public bool HasUrgentConnections { get; init; }

    public TimeSpan ElectionTimeout { get; init; } = Until.WaitLimit;

    public int HalfOpenMax { get; init; } = 128;

    public long SnapshotBytesPerSecondMax { get; init; }

    public int SnapshotStreamsMax { get; init; } = 4;

    public TimeSpan SnapshotStallTimeout { get; init; } = Until.WaitLimit;

    public TimeSpan SnapshotKeepTime { get; init; } = Until.WaitLimit;

    public TcpTransport Start(params (long Id, EndPoint Address)[] peers)
    {
        _transport = new TcpTransport(
            new TcpTransportOptions
            {
                Self = Id,
                ClusterId = "orders",
                Peers = Map(peers),
                Listener = _socket,
                Logger = Log,
                Seed = (ulong)Id.Value,
                Time = Time,
                Certificates = Certificates,
                SharedSecret = SharedSecret,
                PreviousSharedSecret = PreviousSharedSecret,
                OnDemandConnectionIdleTimeout = IdleTimeout,
                HandshakeTimeout = HandshakeTimeout,
                FrameTimeout = FrameTimeout,
                SilenceTimeout = SilenceTimeout,
                UsesLeaseReads = LeaseReads,
                UrgentReceiver = HasUrgentConnections ? Received : null,
                ElectionTimeout = ElectionTimeout,
                HalfOpenMax = HalfOpenMax,
                Snapshots = Snapshots,
                MembershipHandler = Membership,
                Formats = Formats,
                IdentityTracker = Register,
                SnapshotBytesPerSecondMax = SnapshotBytesPerSecondMax,
                SnapshotStreamsMax = SnapshotStreamsMax,
                SnapshotStallTimeout = SnapshotStallTimeout,
                SnapshotKeepTime = SnapshotKeepTime,
            },
            Received);
        _transport.Start();
        return _transport;
    }

    public static Dictionary<NodeId, EndPoint> Map(params (long Id, EndPoint Address)[] peers) =>
        peers.ToDictionary(peer => new NodeId(peer.Id), peer => peer.Address);

    public async ValueTask DisposeAsync()
    {
        if (_transport is not null)
            await _transport.DisposeAsync();
        _socket.Dispose();
    }
}
