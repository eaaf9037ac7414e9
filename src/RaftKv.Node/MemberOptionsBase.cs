using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv;

/// <summary>The settings of every member, whether it runs the key-value store or your own state machine, with or without a .NET host.</summary>
/// <remarks>A member copies its options when it is created, so later changes do not affect it.</remarks>
public abstract class MemberOptionsBase
{
    internal const int LogSegmentBytesMin = 64 * 1024;

    private protected const int PayloadBytesMaxDefault = 3 * 512 * 1024;

    private protected MemberOptionsBase()
    {
    }

    /// <summary>The directory for this member's identity, log and state. It is created if it does not exist.</summary>
    /// <value>
    /// Without a .NET host, set this or <see cref="Storage"/>. With <c>AddRaftKv</c>, the default is <c>data/CLUSTER-NUMBER</c>, such as
    /// <c>data/raftkv-1</c>, also with <see cref="Peers"/>. With <c>AddRaftNode</c>, it is <c>data/nodes/CLUSTER-NUMBER</c>.
    /// </value>
    /// <remarks>
    /// In a host, a relative path starts at the application's content root. A default directory is created only if the working directory is the
    /// folder of the program, its project or its source file, or the application has chosen its content root. In production, use an absolute path
    /// on a persistent volume.
    /// </remarks>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// A directory object to use instead of <see cref="DataDirectory"/>, for simulated or wrapped disks. The caller disposes of it after the node has
    /// stopped.
    /// </summary>
    public IStorageDirectory? Storage { get; set; }

    /// <summary>A separate directory for the log, so that it can have its own disk. It is created if it does not exist.</summary>
    /// <value>Default null: the folder <c>wal</c> of the data directory. An existing log is moved when you first set this.</value>
    /// <remarks>
    /// The two directories then belong together. Starting with only one of them, or with another member's, fails with
    /// <see cref="RaftKvError.WrongDirectory"/> and changes nothing. Either can be moved while the member is stopped. In a .NET host, a
    /// relative path starts at the application's content root.
    /// </remarks>
    public string? LogDirectory { get; set; }

    /// <summary>
    /// Opens a custom log store. Called once for each start, restore or recovery, with a directory for the store's files: <see cref="LogDirectory"/>,
    /// or the folder <c>log</c> of the data directory. The node disposes of the store.
    /// </summary>
    /// <value>Default null: the built-in log. A log in the data directory is moved into the store when you first set this.</value>
    /// <remarks>
    /// The store and the data directory then belong together, as with <see cref="LogDirectory"/>. Damaged entries are not repaired individually: the
    /// member discards its log and catches up from the other members.
    /// </remarks>
    public Func<string, ILogStore>? OpenLog { get; set; }

    /// <summary>Returns further addresses for a member's recorded address, for machines in several networks.</summary>
    /// <value>Default null: none. Called for each connection, from any thread. The first address that responds is used.</value>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; set; }

    /// <summary>A bound socket to listen on instead of <c>Listen</c>. The node owns and closes it.</summary>
    public Socket? ListenSocket { get; set; }

    /// <summary>
    /// Where to discover the replicas: a DNS name that resolves to all of them, or a list of names and addresses. Use it instead of
    /// <c>Members</c>, with the same value on all replicas. They then bootstrap, join and leave the cluster automatically, and each data
    /// directory gets a random member ID.
    /// </summary>
    /// <value>
    /// Default null. For example <c>orders.shop.svc:7001</c> or <c>10.0.0.1:7001,[fd00::2]:7001</c>, or an array in a configuration. Addresses other
    /// than loopback need <see cref="SharedSecret"/> or <see cref="Certificates"/>, because any client that joins receives all data.
    /// </value>
    /// <remarks>
    /// Without <c>Listen</c>, the node listens on the first of these ports that is free: on loopback if all entries are loopback addresses,
    /// and otherwise on all interfaces. docs/internals/members.md explains when a cluster is bootstrapped.
    /// </remarks>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public string? Peers { get; set; }

    /// <summary>Binds <see cref="Peers"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Peers))]
    public IConfigurationSection? PeersSection { get => null; set => Peers = SectionParser.ReadList(value) ?? Peers; }

    /// <summary>A custom source of the replicas' addresses, to use instead of <see cref="Peers"/>. It can be set only in code.</summary>
    /// <value>Default null. Needs <c>Listen</c> or <see cref="ListenSocket"/>.</value>
    public IPeerSource? PeerSource { get; set; }

    /// <summary>With <see cref="Peers"/>, how many replicas vote, and how many are needed to bootstrap a cluster. The others are learners.</summary>
    /// <value>Default 3, which tolerates one failure; 5 tolerates two. An odd number from 1 to 9, the same on all replicas.</value>
    /// <remarks>Without other members, 1 confirms that a new single store is intended. Remove it when you add <see cref="Peers"/>.</remarks>
    public int Voters { get; set; } = 3;

    /// <summary>
    /// With <see cref="Peers"/>, this replica's failure domain, such as a rack or an availability zone. Voters are spread over zones.
    /// </summary>
    /// <value>Default null: none. Otherwise 1 to 64 printable ASCII characters without spaces.</value>
    public string? Zone { get; set; }

    /// <summary>With <see cref="Peers"/>, whether empty replicas that discover no cluster may bootstrap one.</summary>
    /// <value>
    /// Default true. Turn it off once the cluster exists. Replicas that cannot discover the cluster then wait instead of starting an empty one.
    /// </value>
    public bool MayFound { get; set; } = true;

    /// <summary>
    /// Whether this node waits to be added to an existing cluster with <see cref="ClusterMembers.AddAsync"/>, instead of bootstrapping one.
    /// </summary>
    /// <value>Default false. Needs an address to listen on. It has no effect once the node is a member.</value>
    public bool JoinsExisting { get; set; }

    /// <summary>With <see cref="Peers"/>, how long a voter may be unreachable, or behind the log, before a learner replaces it.</summary>
    /// <value>
    /// Default 10 s; more than 0, and effectively at least two election timeouts. Too small: voters are replaced during pauses. Too large: fault
    /// tolerance stays reduced for longer.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 1, RangeText = "more than 0")]
    public TimeSpan ReplaceVoterAfter { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Binds <see cref="ReplaceVoterAfter"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(ReplaceVoterAfter))]
    public IConfigurationSection? ReplaceVoterAfterSection
    {
        get => null;
        set => ReplaceVoterAfter = SectionParser.ReadDuration(value, ReplaceVoterAfter);
    }

    /// <summary>With <see cref="Peers"/>, how long a learner may be unreachable before it is removed. It can join again.</summary>
    /// <value>Default 2 minutes; more than 0, and effectively at least two election timeouts. The cluster is degraded meanwhile.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 1, RangeText = "more than 0")]
    public TimeSpan RemoveMemberAfter { get; set; } = TimeSpan.FromMinutes(2);

    /// <summary>Binds <see cref="RemoveMemberAfter"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RemoveMemberAfter))]
    public IConfigurationSection? RemoveMemberAfterSection
    {
        get => null;
        set => RemoveMemberAfter = SectionParser.ReadDuration(value, RemoveMemberAfter);
    }

    /// <summary>The duration of a tick, which is Raft's unit of time.</summary>
    /// <value>Default 100 ms; 1 ms to 10 s.</value>
    /// <remarks>
    /// An election starts after <see cref="NodeOptionsBase.ElectionTicks"/> ticks without a heartbeat, which is 10 for a store. Too small: elections
    /// during pauses of the process or the disk. Too large: slow failover.
    /// </remarks>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = TimeSpan.TicksPerMillisecond, Max = 10 * TimeSpan.TicksPerSecond, RangeText = "between 1 ms and 10 s")]
    public TimeSpan TickInterval { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Binds <see cref="TickInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(TickInterval))]
    public IConfigurationSection? TickIntervalSection { get => null; set => TickInterval = SectionParser.ReadDuration(value, TickInterval); }

    /// <summary>Extra ticks that this node waits before it starts an election, so that other members are preferred as the leader.</summary>
    /// <value>
    /// Ticks; default 0, which means no preference; up to 10,000. Use 0 on the preferred members, and two election timeouts, usually 20, on those
    /// that should lead only as a last resort. Too large: slow failover when only those are left.
    /// </value>
    /// <remarks>
    /// It affects only elections. A leader keeps its role until it fails or you call <see cref="RaftNode.TransferLeadershipAsync"/>.
    /// </remarks>
    [Setting(Min = 0, Max = 10_000, RangeText = "between 0 and 10,000")]
    public int ElectionDelayTicks { get; set; }

    /// <summary>
    /// Whether the leader serves linearizable reads under a leader lease, without a round trip to the other members (Raft thesis 6.4.1). Give all
    /// members the same value: the leader does not use its lease while a member has it off.
    /// </summary>
    /// <value>Default false.</value>
    /// <remarks>
    /// Reads are then linearizable only while the members' clocks drift apart by less than two ticks in an election timeout. A paused process
    /// does no harm. Failover always takes an election timeout, even if the leader's process is known to be gone.
    /// </remarks>
    public bool LeaseReads { get; set; }

    /// <summary>
    /// How long a request may take before it fails, rounded up to whole ticks. A store retries transient failures, such as a busy member or a missing
    /// leader, until then.
    /// </summary>
    /// <value>Default 5 s; at least one tick. Too small: writes fail with <see cref="WriteOutcome.Unknown"/> during a failover.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Binds <see cref="RequestTimeout"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RequestTimeout))]
    public IConfigurationSection? RequestTimeoutSection { get => null; set => RequestTimeout = SectionParser.ReadDuration(value, RequestTimeout); }

    /// <summary>How long a stop waits for requests in flight and for the leadership transfer, rounded up to whole ticks.</summary>
    /// <value>
    /// Default 5 s; 0 to one hour. Too small: writes in flight fail with <see cref="WriteOutcome.Unknown"/>, and the other members need an election
    /// to replace their leader. Too large: without a quorum, a stop lasts until its requests time out.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0, Max = TimeSpan.TicksPerHour, RangeText = "between 0 and one hour")]
    public TimeSpan StopTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Binds <see cref="StopTimeout"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(StopTimeout))]
    public IConfigurationSection? StopTimeoutSection { get => null; set => StopTimeout = SectionParser.ReadDuration(value, StopTimeout); }

    /// <summary>The memory limit for requests, messages and log entries, across all groups and peers.</summary>
    /// <value>
    /// Bytes; default 256 MiB; at least 16 × (the largest request + 1 MiB), and at least six times that sum for each other member. The largest
    /// request is a store's <c>RequestBytesMax</c>, or a node's <see cref="NodeOptionsBase.PayloadBytesMax"/>. A store's caches are not included.
    /// </value>
    /// <remarks>
    /// Each use has its own share. When a share is exhausted, requests fail with <see cref="RaftKvError.Busy"/>, messages to a peer are dropped and
    /// sent again later, connections are not read, or entries wait in the log to be applied. A stuck group or peer leaves memory for the others. Each
    /// state machine always gets one batch of at least one entry. Too small: requests are rejected under load, and more entries are read back from
    /// the log. docs/reference/limits.md explains how to choose the limit, and what else uses memory.
    /// </remarks>
    public long MemoryBytesMax { get; set; } = 256L * 1024 * 1024;

    /// <summary>The certificates for mutual TLS between members. TLS 1.3 is used if both sides support it, and otherwise 1.2.</summary>
    /// <value>Default null: none, or in a .NET host those of <c>CertificateFile</c>. All members must agree on it.</value>
    public ICertificateSource? Certificates { get; set; }

    /// <summary>Reports an error if <see cref="Certificates"/> is set in configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Certificates))]
    public IConfigurationSection? CertificatesSection { get => null; set => SectionParser.RecordError(value); }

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
    public string? SharedSecret { get; set; }

    /// <summary>The previous value of <see cref="SharedSecret"/>, so that members that still have it can connect during a rotation.</summary>
    /// <value>Default null. Restart the members one by one with both secrets, and then again without this one.</value>
    public string? PreviousSharedSecret { get; set; }

    /// <summary>
    /// Whether this member may accept connections beyond loopback without a secret or certificates. Any client that reaches it can then join the
    /// cluster, and read and change all data.
    /// </summary>
    /// <value>Default false: such a member does not start.</value>
    /// <remarks>
    /// Set it only if something else authenticates and encrypts the members' connections, such as a service mesh, or while you rotate away from a
    /// placeholder secret. A secret or certificates that you set are still required from every peer.
    /// </remarks>
    public bool AllowsUnauthenticatedMembers { get; set; }

    /// <summary>
    /// How much of the log is kept for lagging members, if the state machine is a store or an <see cref="ISnapshotMachine"/>. A member that is
    /// further behind receives a snapshot.
    /// </summary>
    /// <value>
    /// Bytes of entries; default 256 MiB; 0 or more. Too small: a short outage needs a whole snapshot. Too large: more disk space, and long catch-ups
    /// from the log. Entries that the local state machine still needs are always kept. A leader that has sent a snapshot may keep more for followers
    /// that respond: as much as that snapshot, or 256 KiB if that is more.
    /// </value>
    [Setting(Min = 0)]
    public long LogBytesKeptMax { get; set; } = 256L * 1024 * 1024;

    /// <summary>The size of each log file. There are usually two, and their space is preallocated.</summary>
    /// <value>
    /// Bytes; default 64 MiB; 64 KiB to 1 GiB; may change between starts. Too small: files are switched often, which costs extra flushes. Too large:
    /// a small store uses much disk space.
    /// </value>
    [Setting(Min = LogSegmentBytesMin, Max = 1024 * 1024 * 1024)]
    public long LogSegmentBytes { get; set; } = 64L * 1024 * 1024;

    /// <summary>
    /// Opens a custom transport to use instead of TCP. Called once, when the node starts. The node disposes of the transport if it is an
    /// <see cref="IAsyncDisposable"/> or an <see cref="IDisposable"/>.
    /// </summary>
    /// <value>Default null: TCP at <c>Listen</c>, and none for a sole member that does not listen.</value>
    /// <remarks>
    /// The transport must authenticate the members and encrypt their traffic itself. It cannot be combined with <see cref="SharedSecret"/>,
    /// <see cref="Certificates"/>, <see cref="Peers"/> or <c>JoinThrough</c>. <see cref="Connections"/> has none of these limits.
    /// </remarks>
    public Func<TransportSetup, ITransport>? OpenTransport { get; set; }

    /// <summary>Provides the streams between members, instead of TCP at <c>Listen</c>. Everything else works as over TCP.</summary>
    /// <value>Default null: TCP. The node does not dispose of it. With <c>JoinThrough</c> it needs <c>Address</c>.</value>
    /// <remarks>
    /// It needs <see cref="SharedSecret"/> or <see cref="Certificates"/>, which enable TLS within the streams. If the provider authenticates its
    /// peers, set <see cref="AllowsUnauthenticatedMembers"/> instead. The streams run on the thread pool, so this member is unreachable while the
    /// pool is blocked.
    /// </remarks>
    public IConnectionProvider? Connections { get; set; }

    /// <summary>Whether this member, as the leader, activates a newer format as soon as every member supports it.</summary>
    /// <value>
    /// Default true. A new cluster then does not wait for initial members that have never run, so their builds must support the same format. If
    /// false, the format stays until you call <see cref="ClusterMembers.ActivateFormatAsync"/>, and you can still roll back. Use the same value on
    /// all members.
    /// </value>
    public bool ActivatesFormats { get; set; } = true;

    /// <summary>
    /// How often the members compare a slice of their states, rounded up to whole ticks. It needs a store or an <see cref="IAttestedMachine"/>. A
    /// member whose state differs from the majority's is rebuilt from another member's.
    /// </summary>
    /// <value>
    /// Default 5 s; 0 for never, and otherwise one tick to one day. Too small: more reading and hashing. Too large: a full comparison takes longer.
    /// Use the same value on all members. After an expensive part of its history, a store waits for up to 60 intervals.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0, Max = TimeSpan.TicksPerDay, RangeText = "between 0 and one day")]
    public TimeSpan AttestationInterval { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Binds <see cref="AttestationInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AttestationInterval))]
    public IConfigurationSection? AttestationIntervalSection
    {
        get => null;
        set => AttestationInterval = SectionParser.ReadDuration(value, AttestationInterval);
    }

    /// <summary>The source of time.</summary>
    /// <value>
    /// Default <see cref="TimeProvider.System"/>. A store with one member and no address uses it only for leases and for the age of the history, so
    /// it also works with a stopped fake clock.
    /// </value>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>
    /// Reads what the configuration binder passes to the hidden section properties. They are public only for the binder, which would otherwise skip
    /// or misread their settings. For example, it reads <c>24:00:00</c> as 24 days.
    /// </summary>
    internal OptionSectionParser SectionParser { get; init; } = new();
}
