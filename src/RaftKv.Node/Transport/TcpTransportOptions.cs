using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>What the TCP transport needs to know.</summary>
public sealed class TcpTransportOptions
{
    internal static readonly TimeSpan SilenceTimeoutDefault = TimeSpan.FromSeconds(2);

    private ConnectionJournal? _journal;

    /// <summary>This member's number.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The cluster's name; connections of any other cluster are refused.</summary>
    /// <value>1 to 64 printable ASCII characters.</value>
    public required string ClusterId { get; init; }

    /// <summary>The members known at start, as <see cref="ITransport.UpdatePeers"/> takes them.</summary>
    public required IReadOnlyDictionary<NodeId, EndPoint> Peers { get; init; }

    /// <summary>A socket that is bound; the transport lets it listen, and closes it.</summary>
    public required Socket Listener { get; init; }

    /// <summary>The log formats that this member's build speaks. A peer with which it has none in common is refused.</summary>
    /// <value>Default 1.1 alone.</value>
    public LogFormatRange Formats { get; init; } = LogFormatRange.First;

    /// <summary>What this member offers beyond the version of the protocol.</summary>
    /// <value>Default all that the build knows.</value>
    internal byte Features { get; init; } = WireFormat.FeaturesKnown;

    /// <summary>Whether this member serves reads under a leader lease. Its peers are told.</summary>
    internal bool LeaseReads { get; init; }

    /// <summary>The certificates for connections between members: all are secured by TLS, and both sides must show one.</summary>
    /// <value>Default null: no TLS. All members must agree on it.</value>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>
    /// What both sides of every connection must know, shown by proofs that do not tell it; see <see cref="RaftNodeOptions.SharedSecret"/>.
    /// </summary>
    /// <value>Default null: none. All members must agree on it.</value>
    public string? SharedSecret { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; init; }

    /// <summary>Whether the secret brings TLS where there are no certificates, and connections without it are refused.</summary>
    internal bool EncryptsBySecret { get; init; }

    /// <summary>More sockets that listen already; the transport closes them.</summary>
    internal IReadOnlyList<Socket> OtherListeners { get; init; } = [];

    /// <summary>Gives the connections in place of sockets. <see cref="Listener"/> is then null.</summary>
    internal IConnectionProvider? Connections { get; init; }

    /// <summary>All sockets that the transport listens on.</summary>
    internal IReadOnlyList<Socket> Listeners => Listener is null ? [] : [Listener, .. OtherListeners];

    /// <summary>The port of <see cref="Listener"/>; 0 without one.</summary>
    internal int Port => (Listener?.LocalEndPoint as IPEndPoint)?.Port ?? 0;

    /// <inheritdoc cref="RaftNodeOptions.AlternativeAddresses"/>
    internal Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; init; }

    /// <summary>How long a connection that is opened on demand stays without a message.</summary>
    internal TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Where members that fall behind get this node's state from.</summary>
    /// <value>Default null: whoever asks is refused.</value>
    public ISnapshotSource? Snapshots { get; init; }

    /// <summary>Who takes changes of membership that others ask for.</summary>
    /// <value>Default null: whoever asks is refused.</value>
    internal IMembershipDesk? Membership { get; init; }

    /// <summary>Finds who serves operators at present.</summary>
    /// <value>Default null: they are refused.</value>
    internal Func<OperatorHandler?>? Operators { get; init; }

    /// <summary>Who answers probes. Set exactly where membership is automatic; numbers are drawn there, so certificates name none.</summary>
    /// <value>Default null: whoever probes is refused.</value>
    internal IProbeReceiver? Discovery { get; init; }

    /// <summary>Where this node tells probes that it listens; empty for the address that each connection uses.</summary>
    internal string Address { get; init; } = "";

    /// <summary>Tells whether other members' directories belong to the cluster of this one's.</summary>
    /// <value>Default null: nothing is said, and nothing compared.</value>
    internal IMemberRegister? Register { get; init; }

    /// <inheritdoc cref="Transport.PlainProofs"/>
    internal PlainProofs PlainProofs => LazyInitializer.EnsureInitialized(ref field, () => new PlainProofs(Clock));

    /// <summary>How many bytes of messages may wait for the connections of all peers, an equal part of it for each.</summary>
    /// <value>
    /// Bytes; default 64 MiB. Beyond its part messages to a peer are dropped, which the protocol repeats later; a longer one finds room in
    /// an empty queue.
    /// </value>
    public long QueueBytesMax { get; init; } = 64L * 1024 * 1024;

    /// <summary>The longest body of a frame that is accepted. It must hold the largest message.</summary>
    /// <value>Bytes; default 68 MiB, which holds the largest payload. A peer that announces more is cut off.</value>
    public int BodyBytesMax { get; init; } = Command.PayloadBytesLimit + 4 * 1024 * 1024;

    /// <summary>Frames of messages with bodies at least this long are compressed by LZ4, where that saves an eighth.</summary>
    /// <value>Bytes; default 64 KiB; <see cref="int.MaxValue"/> for never. Too small: time is spent where little is saved.</value>
    public int CompressFromBytes { get; init; } = 64 * 1024;

    /// <summary>Where time comes from.</summary>
    /// <value>Default <see cref="TimeProvider.System"/>.</value>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The time to go by: timers must not wait for the process's pool.</summary>
    internal TimeProvider Clock => ThreadTime.For(Time);

    /// <summary>Takes what a thread of the transport throws and does not handle.</summary>
    internal Action<Exception>? Failed { get; init; }

    /// <summary>Where log messages go.</summary>
    /// <value>Default: nowhere.</value>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Where lines about connections go, which are limited.</summary>
    internal ConnectionJournal Journal => LazyInitializer.EnsureInitialized(ref _journal, () => new ConnectionJournal(Logger, Self, Time));

    /// <summary>Seeds the jitter of reconnecting; should differ between members.</summary>
    public required ulong Seed { get; init; }

    /// <summary>How long the other side may take to introduce itself.</summary>
    /// <value>Default 5 s. Too small: peers are cut off while their process pauses. Too large: a silent stranger stays longer.</value>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a connection may bring nothing before it is taken for dead, closed, and opened anew.</summary>
    /// <value>
    /// Default 2 s; at least 1 s, for members send a sign of life twice a second. Too small: connections are closed in pauses of a process. Too
    /// large: a member whose link or address changed is not heard for as long.
    /// </value>
    public TimeSpan SilenceTimeout { get; init; } = SilenceTimeoutDefault;

    /// <summary>How long the next 32 KiB of a frame of messages, or its end, may take before its connection is closed.</summary>
    /// <value>
    /// Default 10 s. Too small: long entries do not pass over slow links. Too large: after a length was damaged on the way, the peer is
    /// not heard for as long.
    /// </value>
    public TimeSpan FrameTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How many connections may be open that have not introduced themselves. Beyond it the oldest of them is closed.</summary>
    /// <value>Default 128, or a sixteenth of the descriptors that the process may have if that is less: the log needs some too.</value>
    public int HalfOpenMax { get; init; } = Math.Clamp(OpenFileLimit.Read() / 16, 8, 128);

    /// <summary>How fast states are sent to members that fell behind, all of them together.</summary>
    /// <value>Bytes per second; default 0: as fast as they go.</value>
    public long SnapshotBytesPerSecondMax { get; init; }

    /// <summary>How many states are sent at a time. Who asks beyond it is refused and asks again later.</summary>
    /// <value>Default 4; each takes about one mebibyte of memory.</value>
    public int SnapshotStreamsMax { get; init; } = 4;

    /// <summary>How long a transfer of state may stand still before it is given up, on either side.</summary>
    /// <value>Default 30 s. Too small: a pause of the other side's disk ends it. Too large: a disk that hangs is waited for longer.</value>
    /// <remarks>A member that does not answer is waited for as long as the transfer has run, and <see cref="SilenceTimeout"/> at least.</remarks>
    public TimeSpan SnapshotStallTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long an opened state is kept after its connection broke, so that the other side can go on where it was.</summary>
    /// <value>Default 60 s; what the state pins stays pinned meanwhile.</value>
    public TimeSpan SnapshotKeepTime { get; init; } = TimeSpan.FromSeconds(60);
}
