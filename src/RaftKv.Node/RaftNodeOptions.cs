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
/// How a node, or a host with many groups, is set up. With <see cref="DataDirectory"/> alone it is the only member of its cluster.
/// </summary>
/// <remarks>
/// A <see cref="NodeHost"/> bounds requests by their number in each group, and by <see cref="MemoryBytesMax"/> in all of them together, so that
/// a group that is stuck leaves room for the others.
/// </remarks>
public sealed class RaftNodeOptions
{
    private readonly ConfiguredOptions _configured = new();
    private NodeId _nodeId = new(1);
    private bool _ignoresPeers;
    private readonly IReadOnlyDictionary<NodeId, EndPoint> _members = new Dictionary<NodeId, EndPoint>();

    /// <summary>This member's number within the cluster.</summary>
    /// <value>1 or more, never reused for another member of the cluster; default 1. Not set with <see cref="Peers"/>.</value>
    public NodeId NodeId { get => _nodeId; init => _nodeId = value; }

    /// <summary>The cluster's name. A node refuses directories and connections of any other cluster.</summary>
    /// <value>1 to 64 printable ASCII characters; default <c>raftkv</c>.</value>
    /// <remarks>Clusters of one name are told apart too, by an identity that each draws when it is founded.</remarks>
    public string ClusterId { get; init; } = "raftkv";

    /// <summary>The directory with this member's identity, log and store; created when absent. Or set <see cref="Storage"/>.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// The directory as an object, in place of <see cref="DataDirectory"/>, for disks that are simulated or wrapped. The caller
    /// keeps it and disposes of it after the node has stopped.
    /// </summary>
    public IStorageDirectory? Storage { get; init; }

    /// <summary>A directory for the log alone, so that it can have a disk of its own; created when absent.</summary>
    /// <value>Default null: the folder <c>wal</c> of the data directory. A log that is there is moved when this is first set.</value>
    /// <remarks>
    /// From then on the two directories belong together. A start with only one of them, or with another member's, fails with
    /// <see cref="RaftKvError.WrongDirectory"/> and changes nothing. Either may be moved while the member is stopped.
    /// </remarks>
    public string? LogDirectory { get; init; }

    /// <summary>
    /// Opens what keeps the log in place of the built-in one; called once for each start, restore or recovery. It is given the path of a directory
    /// for its files, if it has any: <see cref="LogDirectory"/>, or else the folder <c>log</c> of the data directory. The node disposes of the store.
    /// </summary>
    /// <value>Default null: the built-in log. A log in the data directory is moved into the store when this is first set.</value>
    /// <remarks>
    /// From then on store and data directory belong together, as with <see cref="LogDirectory"/>. Damaged entries are not put back: the member
    /// gives its log up and is brought up to date by the others.
    /// </remarks>
    public Func<string, ILogStore>? OpenLog { get; init; }

    /// <summary>Where the other members reach this one. Port 0 takes any free port; <c>0.0.0.0</c> and <c>[::]</c> take both families.</summary>
    /// <value>Default null: no socket is opened, which only a sole member can do.</value>
    public IPEndPoint? Listen { get; init; }

    /// <summary>More addresses to listen on, beside <see cref="Listen"/> or <see cref="ListenSocket"/>.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; init; } = [];

    /// <summary>Tells where else the member is reached that is on record at an address, for machines in several networks.</summary>
    /// <value>Default null: nowhere. Asked for each connection, from any thread; the first address that answers is used.</value>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; init; }

    /// <summary>A bound socket to listen on, in place of <see cref="Listen"/>; the node owns and closes it.</summary>
    public Socket? ListenSocket { get; init; }

    /// <summary>
    /// Where the replicas are, in place of <see cref="Members"/> and the same on all of them: a DNS name with an address for each, or a list of
    /// names and addresses. The replicas then found a cluster, join it and leave it by themselves, and each directory draws its own number.
    /// </summary>
    /// <value>
    /// Default null. Such as <c>orders.shop.svc:7001</c> or <c>10.0.0.1:7001,[fd00::2]:7001</c>; in a configuration also an array. Beyond loopback
    /// it needs <see cref="SharedSecret"/> or <see cref="Certificates"/>, for whoever joins is given all data.
    /// </value>
    /// <remarks>
    /// Without <see cref="Listen"/> the node listens at the first of these ports that is free: on loopback if all entries are, else on all
    /// addresses of the machine. docs/internals/members.md says when a cluster is founded.
    /// </remarks>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public string? Peers { get; init; }

    /// <summary>Another source of the replicas' addresses, in place of <see cref="Peers"/> and with the same effect; only by code.</summary>
    /// <value>Default null. Needs <see cref="Listen"/> or <see cref="ListenSocket"/>.</value>
    public IPeerSource? PeerSource { get; init; }

    /// <summary>With <see cref="Peers"/>, how many replicas vote, and how many it takes to found a cluster. The others are learners.</summary>
    /// <value>Default 3, which bears one failure; 5 bears two. An odd number from 1 to 9, the same on all replicas.</value>
    public int Voters { get; init; } = 3;

    /// <summary>With <see cref="Peers"/>, what fails together with this replica, such as a rack. Votes are spread over zones.</summary>
    /// <value>Default null: none. Else 1 to 64 printable ASCII characters without spaces.</value>
    public string? Zone { get; init; }

    /// <summary>With <see cref="Peers"/>, whether empty replicas that find no cluster may found one.</summary>
    /// <value>
    /// Default true. Turn it off once the cluster exists: replicas to which discovery does not show it, or that come after all others have gone,
    /// then wait and do not begin empty.
    /// </value>
    public bool MayFound { get; init; } = true;

    /// <summary>
    /// Every voting member with its address, this one included; an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.
    /// </summary>
    /// <value>Default empty: this node is the only member. All members must be given the same numbers.</value>
    /// <remarks>
    /// They found the cluster. In a directory that is in use the members on record count, as <see cref="RaftNode.Members"/> changed
    /// them; an address given here then matters only where none is on record.
    /// <para>
    /// Until members are added or removed this must stay the founding list. One of which at least half is not on record is refused with
    /// <see cref="RaftKvError.WrongDirectory"/>, for those named newly could found a second cluster beside this one: so it is when replicas were
    /// first tried alone. Fewer are named in the log (event 13) and have to be added. After the first change the list is not looked at any more.
    /// </para>
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The binder of configurations knows no such keys and puts null here, beside what MembersSection reads.
        init => _members = value ?? _members;
    }

    /// <summary>
    /// Whether this node founds nothing but waits until a cluster that exists adds it with <see cref="ClusterMembers.AddAsync"/>.
    /// </summary>
    /// <value>Default false. Needs an address to listen on. In a directory that is in use it changes nothing.</value>
    public bool JoinsExisting { get; init; }

    /// <summary>
    /// A member of a cluster that exists, any one of them, through which this node asks to be added, as by
    /// <see cref="ClusterMembers.AddAsync"/>; it goes on asking until it is. Implies <see cref="JoinsExisting"/>.
    /// </summary>
    /// <value>
    /// Default null. An <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>. In a directory whose member was added before it changes
    /// nothing, so that it can stay when the node is started again.
    /// </value>
    /// <remarks>
    /// Whoever is in the same cluster by name, and with <see cref="Certificates"/> by a certificate that names cluster and number, is
    /// let in. Why one was not is in the log.
    /// </remarks>
    public EndPoint? JoinThrough { get; init; }

    /// <summary>Where the others reach this node, as it tells them with <see cref="JoinThrough"/> or <see cref="Peers"/>.</summary>
    /// <value>
    /// Default null: where it listens. With <see cref="JoinThrough"/> that must be an address of its own and not <see cref="IPAddress.Any"/>.
    /// </value>
    public EndPoint? Address { get; init; }

    /// <summary>Where membership is automatic, how long a voter is silent before its vote goes to a learner.</summary>
    /// <value>
    /// Default 10 s; more than 0, and two election timeouts count at least. Too small: votes move during pauses. Too large: the cluster bears one
    /// failure less for longer.
    /// </value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan ReplaceVoterAfter { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Where membership is automatic, how long a member without a vote is silent before it is removed. It may join again.</summary>
    /// <value>Default 2 minutes; more than 0, and two election timeouts count at least. Until then the cluster is degraded.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan RemoveMemberAfter { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The unit of the protocol's time.</summary>
    /// <value>Default 100 ms; 1 ms to 10 s.</value>
    /// <remarks>
    /// A leader is given up after <see cref="ElectionTicks"/> of these without a word from it. Too small: elections during
    /// pauses of the process or the disk. Too large: slow fail-over.
    /// </remarks>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Ticks without word from a leader before this node campaigns (Raft 5.2).</summary>
    /// <value>Ticks; default 10; more than <see cref="HeartbeatTicks"/>, ten times it is usual.</value>
    /// <remarks>
    /// Each node draws how long it waits: up to half as long again while it has a leader, up to twice as long at the start and after an
    /// election that was not won, so that split votes resolve. With two followers the first campaigns within 1.15 times this in half of
    /// all cases. The spread should be ten times what a message takes and more (thesis 9).
    /// </remarks>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks between a leader's heartbeats (Raft 5.2).</summary>
    /// <value>Ticks; default 1.</value>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>Ticks that this node waits beyond the others before it campaigns, so that others lead if any of them can.</summary>
    /// <value>
    /// Ticks; default 0, which means no preference; up to 10,000. Each node has its own: 0 where the leader belongs, twice
    /// <see cref="ElectionTicks"/> where it should be only if no other can lead. Too large: slow fail-over when only such nodes are left.
    /// </value>
    /// <remarks>
    /// It decides who comes first when a leader is missing and costs no availability. A leader stays where it is until it is moved
    /// (<see cref="RaftNode.TransferLeadershipAsync"/>).
    /// </remarks>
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
    /// Ticks without work after which a leader puts its group to rest: heartbeats and elections stop until something happens. For
    /// hosts of many groups, most of them idle.
    /// </summary>
    /// <value>Ticks; default 0, which never rests; at least 0. Ten times <see cref="ElectionTicks"/> is usual.</value>
    /// <remarks>
    /// While a group rests nobody notices that its leader is silent; the first request brings an election about. Too small: a group with
    /// a little work falls asleep and wakes all the time. Too large: idle groups go on heartbeating.
    /// </remarks>
    public int QuiesceTicks { get; init; }

    /// <summary>How long a proposal or a read may take before it fails; counted in ticks, rounded up.</summary>
    /// <value>Default 5 s; at least one tick. Too small: writes end as <see cref="WriteOutcome.Unknown"/> during a fail-over.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long stopping may wait for requests under way, and a leader for another member to lead in its place; counted in ticks,
    /// rounded up.
    /// </summary>
    /// <value>
    /// Default 5 s; 0 to one hour. Too small: writes under way end as <see cref="WriteOutcome.Unknown"/>, and the others notice the
    /// loss of their leader by its silence only. Too large: a stop without a majority of members lasts as long as its requests.
    /// </value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The largest payload of one proposal.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 to 64 MiB. Larger ones are refused as <see cref="RaftKvError.TooLarge"/>.</value>
    public int PayloadBytesMax { get; init; } = 3 * 512 * 1024;

    /// <summary>How many proposals may wait on this node for their results.</summary>
    /// <value>Default 65,536. Beyond it a proposal is answered <see cref="RaftKvError.Busy"/> at once.</value>
    /// <remarks>
    /// While the oldest has waited for more than half of <see cref="RequestTimeout"/> fewer may wait, down to a 64th: a queue that takes
    /// longer than the time-out would let everything in it time out.
    /// </remarks>
    public int PendingProposalsMax { get; init; } = 65_536;

    /// <summary>How many reads may wait on this node for their confirmation.</summary>
    /// <value>Default 65,536. Beyond it a read is answered <see cref="RaftKvError.Busy"/> at once.</value>
    public int PendingReadsMax { get; init; } = 65_536;

    /// <summary>
    /// How much may be held in memory for requests, messages and entries, of all groups and all peers together.
    /// </summary>
    /// <value>
    /// Bytes; default 256 MiB; at least sixteen times <see cref="PayloadBytesMax"/> and a mebibyte, and six times for each other member.
    /// </value>
    /// <remarks>
    /// Each part of it has its share. Where that is in use, a request is answered <see cref="RaftKvError.Busy"/> at once, messages
    /// to a peer are dropped, which the protocol repeats later, connections are not read from, and entries wait in the log until there is
    /// room to apply them. A group, or a peer, that is stuck leaves room for the others; only a page with each machine, of one entry at
    /// least, is there in any case. Too small: refusals under load, and much is read back from the log. docs/operating/limits.md says how to
    /// choose it, and what else takes memory.
    /// </remarks>
    public long MemoryBytesMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>
    /// The certificates for connections between members, which are then secured by TLS on both sides: 1.3 where both have it, else 1.2.
    /// </summary>
    /// <value>Default null: no TLS. All members must agree on it.</value>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>
    /// What every member must know to talk to the others, with <see cref="Certificates"/> or without. It is never sent nor logged: both sides
    /// prove that they know it before anything else is read.
    /// </summary>
    /// <value>
    /// Default null: none. At least 16 characters; 32 random ones are as good as a key. All members must agree on it; those that do not are
    /// refused.
    /// </value>
    /// <remarks>
    /// It keeps strangers out. With <see cref="Peers"/> it brings TLS too. With <see cref="Members"/> and no certificates, what travels is readable
    /// on the way, and can be changed there.
    /// </remarks>
    public string? SharedSecret { get; init; }

    /// <summary>
    /// The secret that <see cref="SharedSecret"/> replaces, with which members that still have only that one are let in and reached.
    /// </summary>
    /// <value>Default null. Restart the members one by one with both, and then once more without this one.</value>
    public string? PreviousSharedSecret { get; init; }

    /// <summary>How fast at least entries are read back from the log for members that are behind, all groups together.</summary>
    /// <value>Bytes per second; default 32 MiB; 0 for as fast as it goes.</value>
    /// <remarks>
    /// Eight times the rate of live writes is always allowed, so that whoever is behind arrives. Too small: members are behind for
    /// longer. Too large: live writes suffer while a member catches up.
    /// </remarks>
    public long CatchUpBytesPerSecond { get; init; } = 32L * 1024 * 1024;

    /// <summary>
    /// How much of the log is kept for members that lag, when the machine is an <see cref="ISnapshotMachine"/>. A member further behind gets
    /// the machine's state instead.
    /// </summary>
    /// <value>
    /// Bytes of entries; default 256 MiB; 0 or more. Too small: a short absence costs a whole state. Too large: disk space, and a member
    /// that could be given state reads a long log. What the own machine still needs is kept in any case.
    /// </value>
    public long LogBytesKeptMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>How large each file of the log is. Two are there as a rule, and room for them is taken from the disk at once.</summary>
    /// <value>
    /// Bytes; default 64 MiB; 64 KiB to 1 GiB; may change between starts. Too small: each change of files costs writes a few flushes. Too large: a
    /// small store takes much of the disk.
    /// </value>
    public long LogSegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// Opens what carries messages to the other members, in place of TCP; called once, when the node starts. The node disposes of the transport if
    /// that is an <see cref="IAsyncDisposable"/> or an <see cref="IDisposable"/>.
    /// </summary>
    /// <value>Default null: TCP at <see cref="Listen"/>, and none for a sole member that does not listen.</value>
    /// <remarks>
    /// Who belongs to the cluster is then changed at the leader (<see cref="RaftNode.Members"/>): a transport of one's own carries no such requests.
    /// </remarks>
    public Func<TransportSetup, ITransport>? OpenTransport { get; init; }

    /// <summary>Gives the streams over which members talk, in place of TCP at <see cref="Listen"/>. All else works as over TCP.</summary>
    /// <value>Default null: TCP. The node does not dispose of it. With <see cref="JoinThrough"/> it needs <see cref="Address"/>.</value>
    /// <remarks>
    /// A <see cref="SharedSecret"/> brings TLS within the streams. With neither that nor <see cref="Certificates"/>, whoever the provider accepts
    /// can act as a member. The streams are used on the thread pool: while that is blocked, this member is not heard.
    /// </remarks>
    public IConnectionProvider? Connections { get; init; }

    /// <summary>The oldest format of commands that the machines of this build read.</summary>
    /// <value>
    /// 1 to 65,535; default 1. A cluster is founded with one build: its members write in this format until a newer one is active. A member
    /// that has to apply commands of an older format stops with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </value>
    public int FormatMin { get; init; } = 1;

    /// <summary>The newest format of commands that the machines of this build read, and write once it is active.</summary>
    /// <value>1 to 65,535; default 1; at least <see cref="FormatMin"/>.</value>
    /// <remarks>
    /// For rolling upgrades: count one more when a machine gives commands, their answers' effects or its travelling state a new form. The
    /// members tell each other what their builds speak, and once all speak something newer, the leader activates it by an entry of the log;
    /// <see cref="RaftNodeStatus.ActiveFormat"/> says from then on that it may be proposed, and <see cref="Command.Format"/> with each
    /// command what was active where it stands, on all members alike. From then on a build that does not speak it can no longer take
    /// part: it stops, or is refused, with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </remarks>
    public int FormatMax { get; init; } = 1;

    /// <summary>Whether this member, when it leads, activates a newer format as soon as every member speaks it.</summary>
    /// <value>
    /// Default true: then a new cluster does not wait for founders that have never run, and their builds must speak what the majority's do.
    /// When false the format stays until <see cref="ClusterMembers.ActivateFormatAsync"/>, and the former build can still be
    /// put back. Set it alike on all members, for any may lead.
    /// </value>
    public bool ActivatesFormats { get; init; } = true;

    /// <summary>
    /// How often a leader has the members compare a slice of their states, if the machine is an <see cref="IAttestedMachine"/>; counted in
    /// ticks, rounded up. A member whose state differs is rebuilt from another's.
    /// </summary>
    /// <value>
    /// Default 5 s; 0 for never, else a tick to one day. Too small: reading and hashing cost more. Too large: it takes longer until all of
    /// the state was compared. Set it alike on all members, for any may lead.
    /// </value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan AttestationInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Where time comes from.</summary>
    /// <value>Default <see cref="TimeProvider.System"/>.</value>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Where log messages go.</summary>
    /// <value>Default null: nowhere.</value>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Looks for mistakes, as a start does first; nothing is touched.</summary>
    /// <returns>One sentence for each mistake, with the names of the options; empty when there is none.</returns>
    public IReadOnlyList<string> FindMistakes() => OptionsCheck.Find(this);

    /// <summary>The clock that a node with these options goes by, also before it is started.</summary>
    /// <returns>
    /// <see cref="TimeProvider"/>, or in place of the system's one that counts the machine's sleep and whose timers need no thread of the pool.
    /// </returns>
    public TimeProvider GetClock() => ThreadTime.For(TimeProvider);

    /// <summary>Whether a fresh directory is that of a node without a configuration, which waits to be added.</summary>
    internal bool FoundsNothing => JoinsExisting || JoinThrough is not null || FindsPeers;

    /// <summary>Whether membership is automatic.</summary>
    internal bool FindsPeers => !_ignoresPeers && (Peers is not null || PeerSource is not null);

    /// <summary><see cref="Peers"/>; null when it is not set, or cannot be read.</summary>
    internal PeerList? PeerList => Peers is null ? null : PeerList.Parse(Peers);

    /// <summary>These options, but for a store that stands alone where they have <see cref="Peers"/>.</summary>
    internal RaftNodeOptions WithoutPeers()
    {
        RaftNodeOptions copy = (RaftNodeOptions)MemberwiseClone();
        copy._ignoresPeers = true;
        return copy;
    }

    /// <summary>These options for the member whose number a directory has drawn.</summary>
    internal RaftNodeOptions For(NodeId member)
    {
        RaftNodeOptions copy = (RaftNodeOptions)MemberwiseClone();
        copy._nodeId = member;
        return copy;
    }

    /// <summary>How long a connection may be silent: two election timeouts, for those are raised where pauses are long.</summary>
    internal TimeSpan SilenceTimeout =>
        TimeSpan.FromTicks(Math.Max(TcpTransportOptions.SilenceTimeoutDefault.Ticks, 2 * ElectionTicks * TickInterval.Ticks));

    /// <summary>The log formats that this build speaks.</summary>
    internal LogFormatRange Formats => LibraryFormat.With(FormatMin, FormatMax);

    /// <summary>The members' numbers, this one's at least.</summary>
    internal NodeId[] AllMembers() => Members.Count > 0 ? [.. Members.Keys] : [NodeId];

    /// <summary><see cref="NodeId"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; init => NodeId = _configured.NodeId(value, NodeId); }

    /// <summary><see cref="Listen"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; init => Listen = _configured.Listen(value, Listen); }

    /// <summary><see cref="AlsoListen"/> in a configuration, where it cannot be set. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; init => _configured.Refuse(value); }

    /// <summary><see cref="Members"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Members))]
    public IConfigurationSection? MembersSection { get => null; init => _members = _configured.Members(value, _members); }

    /// <summary><see cref="Peers"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Peers))]
    public IConfigurationSection? PeersSection { get => null; init => Peers = _configured.List(value) ?? Peers; }

    /// <summary><see cref="JoinThrough"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(JoinThrough))]
    public IConfigurationSection? JoinThroughSection { get => null; init => JoinThrough = _configured.Address(value, JoinThrough); }

    /// <summary><see cref="Address"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Address))]
    public IConfigurationSection? AddressSection { get => null; init => Address = _configured.Address(value, Address); }

    /// <summary><see cref="Certificates"/> in a configuration, where they cannot be set. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Certificates))]
    public IConfigurationSection? CertificatesSection { get => null; init => _configured.Refuse(value); }

    /// <summary><see cref="TickInterval"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(TickInterval))]
    public IConfigurationSection? TickIntervalSection { get => null; init => TickInterval = _configured.Duration(value, TickInterval); }

    /// <summary><see cref="RequestTimeout"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RequestTimeout))]
    public IConfigurationSection? RequestTimeoutSection { get => null; init => RequestTimeout = _configured.Duration(value, RequestTimeout); }

    /// <summary><see cref="StopTimeout"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(StopTimeout))]
    public IConfigurationSection? StopTimeoutSection { get => null; init => StopTimeout = _configured.Duration(value, StopTimeout); }

    /// <summary><see cref="ReplaceVoterAfter"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(ReplaceVoterAfter))]
    public IConfigurationSection? ReplaceVoterAfterSection
    {
        get => null;
        init => ReplaceVoterAfter = _configured.Duration(value, ReplaceVoterAfter);
    }

    /// <summary><see cref="RemoveMemberAfter"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RemoveMemberAfter))]
    public IConfigurationSection? RemoveMemberAfterSection
    {
        get => null;
        init => RemoveMemberAfter = _configured.Duration(value, RemoveMemberAfter);
    }

    /// <summary><see cref="AttestationInterval"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AttestationInterval))]
    public IConfigurationSection? AttestationIntervalSection
    {
        get => null;
        init => AttestationInterval = _configured.Duration(value, AttestationInterval);
    }

    /// <summary>A sentence for each value that a configuration has and that cannot be read.</summary>
    internal IEnumerable<string> ConfigurationMistakes => _configured.Mistakes;
}
