using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The options of a <see cref="TcpTransport"/>.</summary>
internal sealed class TcpTransportOptions
{
    internal static readonly TimeSpan SilenceTimeoutDefault = TimeSpan.FromSeconds(2);

    private ConnectionLogger? _connectionLog;

    /// <summary>This member's ID.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The cluster's name; connections of any other cluster are refused.</summary>
    /// <value>1 to 64 printable ASCII characters.</value>
    public required string ClusterId { get; init; }

    /// <summary>The members known at start, as <see cref="ITransport.UpdatePeers"/> takes them.</summary>
    public required IReadOnlyDictionary<NodeId, EndPoint> Peers { get; init; }

    /// <summary>A bound socket. The transport listens on it and closes it.</summary>
    public required Socket Listener { get; init; }

    /// <summary>The log formats that this member's build supports. A peer without a common format is rejected.</summary>
    /// <value>Default only 1.1.</value>
    public LogFormatRange Formats { get; init; } = LogFormatRange.First;

    /// <summary>Whether this member serves reads under a leader lease. The setting is sent to its peers.</summary>
    internal bool UsesLeaseReads { get; init; }

    /// <summary>Receives the messages of urgent connections.</summary>
    /// <value>Default null: none is opened or accepted.</value>
    internal IUrgentReceiver? UrgentReceiver { get; init; }

    /// <summary>Called with the size of each part of a snapshot that was sent or received.</summary>
    internal Action<long>? OnSnapshotBytes { get; init; }

    /// <summary>The node's shortest election timeout.</summary>
    internal TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The certificates for mutual TLS on all connections between members.</summary>
    /// <value>Default null: no TLS. All members must agree on it.</value>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>The secret that both sides of every connection must prove; see <see cref="MemberOptionsBase.SharedSecret"/>.</summary>
    /// <value>Default null: none. All members must agree on it.</value>
    public string? SharedSecret { get; init; }

    /// <inheritdoc cref="MemberOptionsBase.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; init; }

    /// <summary>Additional sockets that are already listening. The transport closes them.</summary>
    internal IReadOnlyList<Socket> AdditionalListeners { get; init; } = [];

    /// <summary>Provides the connections instead of sockets. <see cref="Listener"/> is then null.</summary>
    internal IConnectionProvider? ConnectionProvider { get; init; }

    /// <summary>All sockets that the transport listens on.</summary>
    internal IReadOnlyList<Socket> Listeners => Listener is null ? [] : [Listener, .. AdditionalListeners];

    /// <summary>The port of <see cref="Listener"/>; 0 without one.</summary>
    internal int ListenPort => (Listener?.LocalEndPoint as IPEndPoint)?.Port ?? 0;

    /// <inheritdoc cref="MemberOptionsBase.AlternativeAddresses"/>
    internal Func<EndPoint, IEnumerable<EndPoint>>? GetAlternativeAddresses { get; init; }

    /// <summary>How long an on-demand connection stays open without a message.</summary>
    internal TimeSpan OnDemandConnectionIdleTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The source of snapshots for members that are far behind.</summary>
    /// <value>Default null: requests for snapshots are rejected.</value>
    public ISnapshotSource? Snapshots { get; init; }

    /// <summary>Handles membership requests from other nodes.</summary>
    /// <value>Default null: such requests are rejected.</value>
    internal IMembershipHandler? MembershipHandler { get; init; }

    /// <summary>Returns the current handler for operators.</summary>
    /// <value>Default null: operators are rejected.</value>
    internal Func<OperatorHandler?>? GetOperatorHandler { get; init; }

    /// <summary>
    /// Responds to discovery probes. Set if and only if membership is automatic. Member IDs are then generated, so certificates need not name a
    /// specific one.
    /// </summary>
    /// <value>Default null: probes are rejected.</value>
    internal IDiscoveryProbeHandler? DiscoveryHandler { get; init; }

    /// <summary>The address that this node advertises in probes. If empty, each connection's local address is used.</summary>
    internal string AdvertisedAddress { get; init; } = "";

    /// <summary>Checks whether other members' directories belong to this member's cluster.</summary>
    /// <value>Default null: no statement is sent or checked.</value>
    internal IClusterIdentityTracker? IdentityTracker { get; init; }

    /// <summary>The total size of queued messages. Each peer has an equal share.</summary>
    /// <value>
    /// Bytes; default 64 MiB. Messages beyond a peer's share are dropped, and Raft resends them. An empty queue accepts a message of any size.
    /// </value>
    public long QueueBytesMax { get; init; } = 64L * 1024 * 1024;

    /// <summary>The maximum size of a frame's body. It must fit the largest message.</summary>
    /// <value>Bytes; default 68 MiB, which fits the largest payload. A peer that announces more is disconnected.</value>
    public int BodyBytesMax { get; init; } = Command.ConfigurablePayloadBytesMax + 4 * 1024 * 1024;

    /// <summary>Frames of messages with bodies at least this long are compressed by LZ4, where that saves an eighth.</summary>
    /// <value>Bytes; default 64 KiB; <see cref="int.MaxValue"/> for never. Too small: time is spent where little is saved.</value>
    public int CompressFromBytes { get; init; } = 64 * 1024;

    /// <summary>The source of time.</summary>
    /// <value>Default <see cref="TimeProvider.System"/>.</value>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The clock to use. Its timers must not depend on the thread pool.</summary>
    internal TimeProvider Clock => TimerThreadTimeProvider.ReplaceIfSystemClock(Time);

    /// <summary>Receives unhandled exceptions from the transport's threads.</summary>
    internal Action<Exception>? OnUnhandledError { get; init; }

    /// <summary>The logger.</summary>
    /// <value>Default: nothing is logged.</value>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>How long a peer may be unreachable before that is logged as a warning.</summary>
    internal TimeSpan OutageWarningDelay { get; init; }

    /// <summary>The rate-limited log of connection events.</summary>
    internal ConnectionLogger ConnectionLog =>
        LazyInitializer.EnsureInitialized(ref _connectionLog, () => new ConnectionLogger(SafeLogger, Self, Time));

    /// <summary>The <see cref="Logger"/>, guarded. The transport logs only through this property.</summary>
    internal ILogger SafeLogger => GuardedLogger.Wrap(Logger);

    /// <summary>The open connections that were admitted by a certificate.</summary>
    internal ConnectionTrustMonitor ConnectionTrustMonitor { get; } = new();

    /// <summary>Seeds the jitter of reconnecting; should differ between members.</summary>
    public required ulong Seed { get; init; }

    /// <summary>How long the other side may take to complete the handshake.</summary>
    /// <value>Default 5 s. Too small: paused peers are disconnected. Too large: idle unauthenticated connections stay open for longer.</value>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a connection may receive nothing before it is closed and reopened.</summary>
    /// <value>
    /// Default 2 s; at least 1 s, because members send a keepalive twice a second. Too small: connections close during pauses. Too large: a member
    /// whose link or address has changed stays unreachable for longer.
    /// </value>
    public TimeSpan SilenceTimeout { get; init; } = SilenceTimeoutDefault;

    /// <summary>How long a partly received frame may take to complete, or to grow by 32 KiB, before its connection is closed.</summary>
    /// <value>
    /// Default 10 s. Too small: large entries cannot cross slow links. Too large: after a corrupted frame length, the peer stays unreachable for
    /// longer.
    /// </value>
    public TimeSpan FrameTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How many connections may wait for their handshake. Beyond this limit, the oldest is closed.</summary>
    /// <value>Default 128, or a sixteenth of the process's file descriptor limit if that is less.</value>
    public int HalfOpenMax { get; init; } = Math.Clamp(OpenFileLimit.Read() / 16, 8, 128);

    /// <summary>The rate limit for all outgoing snapshots together.</summary>
    /// <value>Bytes per second; default 0: no limit.</value>
    public long SnapshotBytesPerSecondMax { get; init; }

    /// <summary>How many snapshots are sent at a time. Further requests are rejected, and retried later.</summary>
    /// <value>Default 4. Each uses about 1 MiB of memory.</value>
    public int SnapshotStreamsMax { get; init; } = 4;

    /// <summary>How long a snapshot transfer may stall before either side cancels it.</summary>
    /// <value>Default 30 s. Too small: a pause of the other side's disk cancels it. Too large: a hung disk is noticed later.</value>
    /// <remarks>
    /// Each stall doubles the limit for the group's next transfer, until a transfer completes.
    /// If the other member does not respond at all, the limit is the time that the transfer has run, and at least <see cref="SilenceTimeout"/>.
    /// </remarks>
    public TimeSpan SnapshotStallTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long a snapshot stays open after its connection broke, so that the transfer can resume.</summary>
    /// <value>Default 60 s. Its pages and files stay pinned meanwhile.</value>
    public TimeSpan SnapshotKeepTime { get; init; } = TimeSpan.FromSeconds(60);
}
