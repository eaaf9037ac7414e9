using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Discovery;
using RaftKv.Node.Persistence;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node;

/// <summary>
/// The options of a <see cref="RaftNode"/> or a <see cref="NodeHost"/>. With only <see cref="DataDirectory"/> set, the node is the sole member of its
/// cluster.
/// </summary>
/// <remarks>
/// A <see cref="NodeHost"/> limits the number of requests for each group, and <see cref="MemoryBytesMax"/> for all groups together. A group that is
/// stuck leaves capacity for the others.
/// </remarks>
public sealed class RaftNodeOptions
{
    internal const int LogSegmentBytesMin = 64 * 1024;

    private readonly OptionSectionParser _sectionParser = new();
    private readonly LogFormatRange? _supportedLogFormats;
    private NodeId _nodeId = new(1);
    private bool _ignoresPeersSetting;
    private readonly IReadOnlyDictionary<NodeId, EndPoint> _members = new Dictionary<NodeId, EndPoint>();

    /// <summary>This member's ID within the cluster.</summary>
    /// <value>1 or more; default 1. Never reuse an ID for another member. Leave it out with <see cref="Peers"/>.</value>
    public NodeId NodeId { get => _nodeId; init => _nodeId = value; }

    /// <summary>The cluster's name. A node rejects directories and connections of any other cluster.</summary>
    /// <value>1 to 64 printable ASCII characters; default <c>raftkv</c>.</value>
    /// <remarks>Clusters with the same name are distinguished by a random identity that each gets at bootstrap.</remarks>
    public string ClusterId { get; init; } = "raftkv";

    /// <summary>
    /// The directory for this member's identity, log and store. It is created if it does not exist. Set this or <see cref="Storage"/>.
    /// </summary>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// A directory object to use instead of <see cref="DataDirectory"/>, for simulated or wrapped disks. The caller disposes of it after the node has
    /// stopped.
    /// </summary>
    public IStorageDirectory? Storage { get; init; }

    /// <summary>A separate directory for the log, so that it can have its own disk. It is created if it does not exist.</summary>
    /// <value>Default null: the folder <c>wal</c> of the data directory. An existing log is moved when you first set this.</value>
    /// <remarks>
    /// The two directories then belong together. Starting with only one of them, or with another member's, fails with
    /// <see cref="RaftKvError.WrongDirectory"/> and changes nothing. Either can be moved while the member is stopped.
    /// </remarks>
    public string? LogDirectory { get; init; }

    /// <summary>
    /// Opens a custom log store. Called once for each start, restore or recovery, with a directory for the store's files: <see cref="LogDirectory"/>,
    /// or the folder <c>log</c> of the data directory. The node disposes of the store.
    /// </summary>
    /// <value>Default null: the built-in log. A log in the data directory is moved into the store when you first set this.</value>
    /// <remarks>
    /// The store and the data directory then belong together, as with <see cref="LogDirectory"/>. Damaged entries are not repaired individually: the
    /// member discards its log and catches up from the other members.
    /// </remarks>
    public Func<string, ILogStore>? OpenLog { get; init; }

    /// <summary>
    /// The address to listen on for other members. Port 0 takes any free port. <c>0.0.0.0</c> and <c>[::]</c> accept both IPv4 and IPv6.
    /// </summary>
    /// <value>
    /// Default null: no socket is opened, which works only for a sole member. An address other than loopback needs <see cref="SharedSecret"/> or
    /// <see cref="Certificates"/>.
    /// </value>
    public IPEndPoint? Listen { get; init; }

    /// <summary>Additional addresses to listen on. Needs <see cref="Listen"/> or <see cref="ListenSocket"/>.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; init; } = [];

    /// <summary>Returns further addresses for a member's recorded address, for machines in several networks.</summary>
    /// <value>Default null: none. Called for each connection, from any thread. The first address that responds is used.</value>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; init; }

    /// <summary>A bound socket to listen on instead of <see cref="Listen"/>. The node owns and closes it.</summary>
    public Socket? ListenSocket { get; init; }

    /// <summary>
    /// Where to discover the replicas: a DNS name that resolves to all of them, or a list of names and addresses. Use it instead of
    /// <see cref="Members"/>, with the same value on all replicas. They then bootstrap, join and leave the cluster automatically, and each data
    /// directory gets a random member ID.
    /// </summary>
    /// <value>
    /// Default null. For example <c>orders.shop.svc:7001</c> or <c>10.0.0.1:7001,[fd00::2]:7001</c>, or an array in a configuration. Addresses other
    /// than loopback need <see cref="SharedSecret"/> or <see cref="Certificates"/>, because any client that joins receives all data.
    /// </value>
    /// <remarks>
    /// Without <see cref="Listen"/>, the node listens on the first of these ports that is free: on loopback if all entries are loopback addresses,
    /// and otherwise on all interfaces. docs/internals/members.md explains when a cluster is bootstrapped.
    /// </remarks>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public string? Peers { get; init; }

    /// <summary>A custom source of the replicas' addresses, to use instead of <see cref="Peers"/>. It can be set only in code.</summary>
    /// <value>Default null. Needs <see cref="Listen"/> or <see cref="ListenSocket"/>.</value>
    public IPeerSource? PeerSource { get; init; }

    /// <summary>With <see cref="Peers"/>, how many replicas vote, and how many are needed to bootstrap a cluster. The others are learners.</summary>
    /// <value>Default 3, which tolerates one failure; 5 tolerates two. An odd number from 1 to 9, the same on all replicas.</value>
    /// <remarks>Without other members, 1 confirms that a new single store is intended, as in a Kubernetes pod or with a blank list.</remarks>
    public int Voters { get; init; } = 3;

    /// <summary>
    /// With <see cref="Peers"/>, this replica's failure domain, such as a rack or an availability zone. Voters are spread over zones.
    /// </summary>
    /// <value>Default null: none. Otherwise 1 to 64 printable ASCII characters without spaces.</value>
    public string? Zone { get; init; }

    /// <summary>With <see cref="Peers"/>, whether empty replicas that discover no cluster may bootstrap one.</summary>
    /// <value>
    /// Default true. Turn it off once the cluster exists. Replicas that cannot discover the cluster then wait instead of starting an empty one.
    /// </value>
    public bool MayFound { get; init; } = true;

    /// <summary>The initial voters, including this node. Each address is an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</summary>
    /// <value>Default empty: this node is the only member. Give all members the same IDs.</value>
    /// <remarks>
    /// This list bootstraps the cluster. Afterwards, the members that are recorded in the data directory apply, with the changes made through
    /// <see cref="RaftNode.Members"/>. An address from this list is used only if none is recorded. A <see cref="NodeHost"/> also tries
    /// it if the recorded ones fail.
    /// <para>
    /// Keep the list unchanged until you first add or remove a member; after that it is ignored. If at least half of the listed members are not
    /// recorded, the start fails with <see cref="RaftKvError.WrongDirectory"/>, because they could bootstrap a second cluster. That happens if each
    /// replica first ran as a single node. If fewer than half are missing, they are logged (event 13) and you must add them.
    /// </para>
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The configuration binder cannot convert these keys and sets null here, which must not overwrite what MembersSection has read.
        init => _members = value ?? _members;
    }

    /// <summary>
    /// Whether this node waits to be added to an existing cluster with <see cref="ClusterMembers.AddAsync"/>, instead of bootstrapping one.
    /// </summary>
    /// <value>Default false. Needs an address to listen on. It has no effect once the node is a member.</value>
    public bool JoinsExisting { get; init; }

    /// <summary>
    /// The address of any member of an existing cluster. This node requests to be added through it, as with <see cref="ClusterMembers.AddAsync"/>,
    /// and retries until it succeeds. Implies <see cref="JoinsExisting"/>.
    /// </summary>
    /// <value>
    /// Default null. An <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>. It has no effect once the node is a member, so it can stay set.
    /// </value>
    /// <remarks>
    /// The cluster accepts any node with the same cluster name and secret. With <see cref="Certificates"/>, the node's certificate must also name the
    /// cluster and its ID. The log has the reason for a rejection.
    /// </remarks>
    public EndPoint? JoinThrough { get; init; }

    /// <summary>
    /// The address that this node advertises with <see cref="JoinThrough"/> or <see cref="Peers"/>. Set it if the other members cannot reach the node
    /// at its local address.
    /// </summary>
    /// <value>
    /// Default null: the listen address. With <see cref="JoinThrough"/>, that must be a specific address and not <see cref="IPAddress.Any"/>.
    /// </value>
    public EndPoint? Address { get; init; }

    /// <summary>With <see cref="Peers"/>, how long a voter may be unreachable, or behind the log, before a learner replaces it.</summary>
    /// <value>
    /// Default 10 s; more than 0, and effectively at least two election timeouts. Too small: voters are replaced during pauses. Too large: fault
    /// tolerance stays reduced for longer.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 1, RangeText = "more than 0")]
    public TimeSpan ReplaceVoterAfter { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>With <see cref="Peers"/>, how long a learner may be unreachable before it is removed. It can join again.</summary>
    /// <value>Default 2 minutes; more than 0, and effectively at least two election timeouts. The cluster is degraded meanwhile.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 1, RangeText = "more than 0")]
    public TimeSpan RemoveMemberAfter { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The duration of a tick, which is Raft's unit of time.</summary>
    /// <value>Default 100 ms; 1 ms to 10 s.</value>
    /// <remarks>
    /// An election starts after <see cref="ElectionTicks"/> ticks without a heartbeat. Too small: elections during pauses of the process or the disk.
    /// Too large: slow failover.
    /// </remarks>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = TimeSpan.TicksPerMillisecond, Max = 10 * TimeSpan.TicksPerSecond, RangeText = "between 1 ms and 10 s")]
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>How many ticks without a heartbeat make this node start an election (Raft 5.2).</summary>
    /// <value>Ticks; default 10. It must exceed <see cref="HeartbeatTicks"/>, usually by a factor of ten.</value>
    /// <remarks>
    /// The actual timeout is random, so that split votes resolve. It is up to 1.5 times this value while the node has a leader, and up to twice this
    /// value at the start and after a failed election. With two followers, the median time to the first election is 1.15 times this value. The spread
    /// should be at least ten times the network latency (Raft thesis 9).
    /// </remarks>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks between a leader's heartbeats (Raft 5.2).</summary>
    /// <value>Ticks; default 1.</value>
    [Setting(Min = 1)]
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>Extra ticks that this node waits before it starts an election, so that other members are preferred as the leader.</summary>
    /// <value>
    /// Ticks; default 0, which means no preference; up to 10,000. Use 0 on the preferred members, and twice <see cref="ElectionTicks"/> on those that
    /// should lead only as a last resort. Too large: slow failover when only those are left.
    /// </value>
    /// <remarks>
    /// It affects only elections. A leader keeps its role until it fails or you call <see cref="RaftNode.TransferLeadershipAsync"/>.
    /// </remarks>
    [Setting(Min = 0, Max = 10_000, RangeText = "between 0 and 10,000")]
    public int ElectionDelayTicks { get; init; }

    /// <summary>
    /// Whether the leader serves linearizable reads under a leader lease, without a round trip to the other members (Raft thesis 6.4.1). Give all
    /// members the same value: the leader does not use its lease while a member has it off.
    /// </summary>
    /// <value>Default false.</value>
    /// <remarks>
    /// Reads are then linearizable only while the members' clocks drift apart by less than two ticks in an election timeout. A paused process
    /// does no harm. Failover always takes an election timeout, even if the leader's process is known to be gone.
    /// </remarks>
    public bool LeaseReads { get; init; }

    /// <summary>
    /// Idle ticks after which a leader quiesces its group: heartbeats and elections stop until the next request. Use this on hosts with many idle
    /// groups.
    /// </summary>
    /// <value>Ticks; default 0, which never quiesces; at least 0. Ten times <see cref="ElectionTicks"/> is usual.</value>
    /// <remarks>
    /// A quiesced group does not notice that its leader is unreachable, so the next request triggers the election. Too small: a group with little
    /// work keeps quiescing and waking. Too large: idle groups keep sending heartbeats.
    /// </remarks>
    [Setting(Min = 0)]
    public int QuiesceTicks { get; init; }

    /// <summary>How long a proposal or a read may take before it fails, rounded up to whole ticks.</summary>
    /// <value>Default 5 s; at least one tick. Too small: writes fail with <see cref="WriteOutcome.Unknown"/> during a failover.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a stop waits for requests in flight and for the leadership transfer, rounded up to whole ticks.</summary>
    /// <value>
    /// Default 5 s; 0 to one hour. Too small: writes in flight fail with <see cref="WriteOutcome.Unknown"/>, and the other members need an election
    /// to replace their leader. Too large: without a quorum, a stop lasts until its requests time out.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0, Max = TimeSpan.TicksPerHour, RangeText = "between 0 and one hour")]
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The largest payload of one proposal.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 to 64 MiB. Larger ones fail with <see cref="RaftKvError.TooLarge"/>.</value>
    [Setting(Min = 1, Max = Command.ConfigurablePayloadBytesMax)]
    public int PayloadBytesMax { get; init; } = 3 * 512 * 1024;

    /// <summary>How many proposals may wait on this node for their results.</summary>
    /// <value>Default 65,536. Further proposals fail immediately with <see cref="RaftKvError.Busy"/>.</value>
    /// <remarks>
    /// The node sends only as many as the cluster completes quickly. The others wait in order, and count toward this limit. One that can no longer
    /// finish within <see cref="RequestTimeout"/> fails with <see cref="RaftKvError.Busy"/>, and is never sent.
    /// </remarks>
    [Setting(Min = 1)]
    public int PendingProposalsMax { get; init; } = 65_536;

    /// <summary>How many reads may wait on this node for their confirmation.</summary>
    /// <value>Default 65,536. Further reads fail immediately with <see cref="RaftKvError.Busy"/>.</value>
    [Setting(Min = 1)]
    public int PendingReadsMax { get; init; } = 65_536;

    /// <summary>The memory limit for requests, messages and log entries, across all groups and peers.</summary>
    /// <value>
    /// Bytes; default 256 MiB; at least 16 × (<see cref="PayloadBytesMax"/> + 1 MiB), and at least six times that sum for each other member.
    /// </value>
    /// <remarks>
    /// Each use has its own share. When a share is exhausted, requests fail with <see cref="RaftKvError.Busy"/>, messages to a peer are dropped and
    /// sent again later, connections are not read, or entries wait in the log to be applied. A stuck group or peer leaves memory for the others. Each
    /// state machine always gets one batch of at least one entry. Too small: requests are rejected under load, and more entries are read back from
    /// the log. docs/reference/limits.md explains how to choose the limit, and what else uses memory.
    /// </remarks>
    public long MemoryBytesMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>The certificates for mutual TLS between members. TLS 1.3 is used if both sides support it, and otherwise 1.2.</summary>
    /// <value>Default null: no TLS. All members must agree on it.</value>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>
    /// A secret that authenticates members, with or without <see cref="Certificates"/>. It is never sent or logged: both sides prove that they know
    /// it before anything else is read.
    /// </summary>
    /// <value>
    /// Default null: none. At least 16 characters; generate it with <c>openssl rand -hex 32</c>. Members with another secret are rejected.
    /// </value>
    /// <remarks>
    /// All traffic then uses TLS. A member that accepts connections beyond loopback does not start without a secret or certificates. A placeholder,
    /// such as an unexpanded <c>${NAME}</c>, counts as no secret.
    /// </remarks>
    public string? SharedSecret { get; init; }

    /// <summary>The previous value of <see cref="SharedSecret"/>, so that members that still have it can connect during a rotation.</summary>
    /// <value>Default null. Restart the members one by one with both secrets, and then again without this one.</value>
    public string? PreviousSharedSecret { get; init; }

    /// <summary>
    /// Whether this member may accept connections beyond loopback without a secret or certificates. Any client that reaches it can then join the
    /// cluster, and read and change all data.
    /// </summary>
    /// <value>Default false: such a member does not start.</value>
    /// <remarks>
    /// Set it only if something else authenticates and encrypts the members' connections, such as a service mesh, or while you rotate away from a
    /// placeholder secret. A secret or certificates that you set are still required from every peer.
    /// </remarks>
    public bool AllowsUnauthenticatedMembers { get; init; }

    /// <summary>The minimum rate at which log entries may be read for lagging members, across all groups.</summary>
    /// <value>Bytes per second; default 32 MiB; 0 for no limit.</value>
    /// <remarks>
    /// Eight times the rate of live writes is allowed too, so a lagging member always catches up. Too small: members lag for longer. Too large: live
    /// writes slow down while a member catches up.
    /// </remarks>
    [Setting(Min = 0)]
    public long CatchUpBytesPerSecond { get; init; } = 32L * 1024 * 1024;

    /// <summary>
    /// How much of the log is kept for lagging members, if the state machine is an <see cref="ISnapshotMachine"/>. A member that is further behind
    /// receives a snapshot.
    /// </summary>
    /// <value>
    /// Bytes of entries; default 256 MiB; 0 or more. Too small: a short outage needs a whole snapshot. Too large: more disk space, and long catch-ups
    /// from the log. Entries that the local state machine still needs are always kept. A leader that has sent a snapshot may keep more for followers
    /// that respond: as much as that snapshot, or 256 KiB if that is more.
    /// </value>
    [Setting(Min = 0)]
    public long LogBytesKeptMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>The size of each log file. There are usually two, and their space is preallocated.</summary>
    /// <value>
    /// Bytes; default 64 MiB; 64 KiB to 1 GiB; may change between starts. Too small: files are switched often, which costs extra flushes. Too large:
    /// a small store uses much disk space.
    /// </value>
    [Setting(Min = LogSegmentBytesMin, Max = 1024 * 1024 * 1024)]
    public long LogSegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// Opens a custom transport to use instead of TCP. Called once, when the node starts. The node disposes of the transport if it is an
    /// <see cref="IAsyncDisposable"/> or an <see cref="IDisposable"/>.
    /// </summary>
    /// <value>Default null: TCP at <see cref="Listen"/>, and none for a sole member that does not listen.</value>
    /// <remarks>
    /// The transport must authenticate the members and encrypt their traffic itself. It cannot be combined with <see cref="SharedSecret"/>,
    /// <see cref="Certificates"/>, <see cref="Peers"/> or <see cref="JoinThrough"/>. <see cref="Connections"/> has none of these limits.
    /// </remarks>
    public Func<TransportSetup, ITransport>? OpenTransport { get; init; }

    /// <summary>Provides the streams between members, instead of TCP at <see cref="Listen"/>. Everything else works as over TCP.</summary>
    /// <value>Default null: TCP. The node does not dispose of it. With <see cref="JoinThrough"/> it needs <see cref="Address"/>.</value>
    /// <remarks>
    /// It needs <see cref="SharedSecret"/> or <see cref="Certificates"/>, which enable TLS within the streams. If the provider authenticates its
    /// peers, set <see cref="AllowsUnauthenticatedMembers"/> instead. The streams run on the thread pool, so this member is unreachable while the
    /// pool is blocked.
    /// </remarks>
    public IConnectionProvider? Connections { get; init; }

    /// <summary>The oldest command format that this build's state machines can read.</summary>
    /// <value>
    /// 1 to 65,535; default 1. A new cluster uses this format until a newer one is active. A member that must apply commands of an older format stops
    /// with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </value>
    public int FormatMin { get; init; } = 1;

    /// <summary>The newest command format that this build's state machines can read. They write it once it is active.</summary>
    /// <value>1 to 65,535; default 1; at least <see cref="FormatMin"/>.</value>
    /// <remarks>
    /// For rolling upgrades, increase this when the encoding or effect of commands, or the snapshot format, changes. Once all members support a newer
    /// format, the leader activates it with a log entry. <see cref="RaftNodeStatus.ActiveFormat"/> then reports that it may be proposed, and
    /// <see cref="Command.Format"/> reports the format that was active for each command. A build that does not support the active format stops, or is
    /// rejected, with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </remarks>
    public int FormatMax { get; init; } = 1;

    /// <summary>Whether this member, as the leader, activates a newer format as soon as every member supports it.</summary>
    /// <value>
    /// Default true. A new cluster then does not wait for initial members that have never run, so their builds must support the same format. If
    /// false, the format stays until you call <see cref="ClusterMembers.ActivateFormatAsync"/>, and you can still roll back. Use the same value on
    /// all members.
    /// </value>
    public bool ActivatesFormats { get; init; } = true;

    /// <summary>
    /// How often the members compare a slice of their states, rounded up to whole ticks. It needs an <see cref="IAttestedMachine"/>. A member whose
    /// state differs is rebuilt from another member's.
    /// </summary>
    /// <value>
    /// Default 5 s; 0 for never, and otherwise one tick to one day. Too small: more reading and hashing. Too large: a full comparison takes longer.
    /// Use the same value on all members.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0, Max = TimeSpan.TicksPerDay, RangeText = "between 0 and one day")]
    public TimeSpan AttestationInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The source of time.</summary>
    /// <value>Default <see cref="TimeProvider.System"/>.</value>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The factory for the node's loggers.</summary>
    /// <value>Default null: nothing is logged.</value>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Validates the options, as a start does. It changes nothing.</summary>
    /// <returns>One message for each mistake, with the names of the options. Empty if the options are valid.</returns>
    public IReadOnlyList<string> FindMistakes() => NodeOptionsValidator.FindErrors(this);

    /// <summary>Returns the clock that a node with these options uses. It works before the node is started.</summary>
    /// <returns>
    /// <see cref="TimeProvider"/>. The system provider is replaced by one that counts the time that the machine sleeps, and whose timers do not need
    /// the thread pool.
    /// </returns>
    public TimeProvider GetClock() => TimerThreadTimeProvider.ReplaceIfSystemClock(TimeProvider);

    /// <summary>Whether a node with an empty directory starts without a configuration and waits to be added.</summary>
    internal bool WaitsToJoin => JoinsExisting || JoinThrough is not null || UsesDiscovery;

    /// <summary>Whether membership is automatic.</summary>
    internal bool UsesDiscovery => !_ignoresPeersSetting && (Peers is not null || PeerSource is not null);

    /// <summary>The parsed <see cref="Peers"/>, or null if it is not set or is invalid.</summary>
    internal StaticPeerSource? ParsedPeers => Peers is null ? null : StaticPeerSource.Parse(Peers);

    /// <summary>Returns a copy that ignores <see cref="Peers"/>, for a standalone store.</summary>
    internal RaftNodeOptions WithoutDiscovery()
    {
        RaftNodeOptions copy = (RaftNodeOptions)MemberwiseClone();
        copy._ignoresPeersSetting = true;
        return copy;
    }

    /// <summary>Returns a copy with the member ID that is stored in the directory.</summary>
    internal RaftNodeOptions WithNodeId(NodeId member)
    {
        RaftNodeOptions copy = (RaftNodeOptions)MemberwiseClone();
        copy._nodeId = member;
        return copy;
    }

    /// <summary>The connection idle timeout. It is at least two election timeouts, because users raise those where pauses are long.</summary>
    internal TimeSpan ConnectionIdleTimeout =>
        TimeSpan.FromTicks(Math.Max(TcpTransportOptions.SilenceTimeoutDefault.Ticks, 2 * ElectionTicks * TickInterval.Ticks));

    /// <summary>The log formats that this build supports.</summary>
    internal LogFormatRange SupportedLogFormats { get =>
        _supportedLogFormats ?? LibraryFormatVersions.CombineWithMachineFormats(FormatMin, FormatMax); init => _supportedLogFormats = value; }

    /// <summary>How many members vote if membership is automatic, and otherwise 0.</summary>
    internal int AutomaticVoterCount { get => UsesDiscovery ? Voters : field; init; }

    /// <inheritdoc cref="Driver.NodeDriverOptions.ReleaseEntriesMin"/>
    internal long ReleaseEntriesMin { get; init; } = Driver.NodeDriverOptions.ReleaseEntriesMinDefault;

    /// <inheritdoc cref="Driver.INodeTestHooks"/>
    internal Driver.INodeTestHooks? TestHooks { get; init; }

    /// <summary>The pod ordinal of a simulated member, which has no host name to read it from.</summary>
    internal int? PodOrdinal { get; init; }

    /// <summary>Recognizes and opens key-value stores, to force a new cluster. Null if the caller does not know them.</summary>
    internal IStoreRecovery? StoreRecovery { get; set; }

    /// <inheritdoc cref="Start.NewStoreChecks"/>
    internal Start.NewStoreChecks NewStoreChecks { get; set; } = new();

    /// <inheritdoc cref="Start.NewStoreChecks.ReasonToExpectMembers"/>
    internal string? ReasonToExpectMembers => NewStoreChecks.ReasonToExpectMembers ?? _sectionParser.BlankListReason;

    /// <summary>Returns the configured member IDs, or only this member's if none are configured.</summary>
    internal NodeId[] ConfiguredMembersOrSelf() => Members.Count > 0 ? [.. Members.Keys] : [NodeId];

    /// <summary><see cref="NodeId"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; init => NodeId = _sectionParser.ReadNodeId(value, NodeId); }

    /// <summary><see cref="Listen"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; init => Listen = _sectionParser.ReadListenAddress(value, Listen); }

    /// <summary><see cref="AlsoListen"/> in a configuration, where it cannot be set. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; init => _sectionParser.RecordError(value); }

    /// <summary><see cref="Members"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Members))]
    public IConfigurationSection? MembersSection { get => null; init => _members = _sectionParser.ReadMembers(value, _members); }

    /// <summary><see cref="Peers"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Peers))]
    public IConfigurationSection? PeersSection { get => null; init => Peers = _sectionParser.ReadList(value) ?? Peers; }

    /// <summary><see cref="JoinThrough"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(JoinThrough))]
    public IConfigurationSection? JoinThroughSection { get => null; init => JoinThrough = _sectionParser.ReadAddress(value, JoinThrough); }

    /// <summary><see cref="Address"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Address))]
    public IConfigurationSection? AddressSection { get => null; init => Address = _sectionParser.ReadAddress(value, Address); }

    /// <summary><see cref="Certificates"/> in a configuration, where they cannot be set. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Certificates))]
    public IConfigurationSection? CertificatesSection { get => null; init => _sectionParser.RecordError(value); }

    /// <summary><see cref="TickInterval"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(TickInterval))]
    public IConfigurationSection? TickIntervalSection { get => null; init => TickInterval = _sectionParser.ReadDuration(value, TickInterval); }

    /// <summary><see cref="RequestTimeout"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RequestTimeout))]
    public IConfigurationSection? RequestTimeoutSection { get => null; init => RequestTimeout = _sectionParser.ReadDuration(value, RequestTimeout); }

    /// <summary><see cref="StopTimeout"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(StopTimeout))]
    public IConfigurationSection? StopTimeoutSection { get => null; init => StopTimeout = _sectionParser.ReadDuration(value, StopTimeout); }

    /// <summary><see cref="ReplaceVoterAfter"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(ReplaceVoterAfter))]
    public IConfigurationSection? ReplaceVoterAfterSection
    {
        get => null;
        init => ReplaceVoterAfter = _sectionParser.ReadDuration(value, ReplaceVoterAfter);
    }

    /// <summary><see cref="RemoveMemberAfter"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RemoveMemberAfter))]
    public IConfigurationSection? RemoveMemberAfterSection
    {
        get => null;
        init => RemoveMemberAfter = _sectionParser.ReadDuration(value, RemoveMemberAfter);
    }

    /// <summary><see cref="AttestationInterval"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AttestationInterval))]
    public IConfigurationSection? AttestationIntervalSection
    {
        get => null;
        init => AttestationInterval = _sectionParser.ReadDuration(value, AttestationInterval);
    }

    /// <summary>One sentence for each invalid value in the configuration.</summary>
    internal IEnumerable<string> ConfigurationErrors => _sectionParser.Errors;
}
