using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv;

/// <summary>How a store is set up. With <see cref="DataDirectory"/> alone it is the only member of its cluster.</summary>
/// <remarks>
/// It can be bound from configuration (<c>configuration.GetSection("Store").Get&lt;KeyValueStoreOptions&gt;()</c>). Addresses are texts such
/// as <c>127.0.0.1:7001</c> or <c>db1.example:7001</c>, and <see cref="Members"/> is a section with the members' numbers as keys. What cannot
/// be read is named when the store is opened. The binder that is generated at compile time sets none of these options, for they are init-only.
/// </remarks>
public sealed class KeyValueStoreOptions
{
    private const long CacheBytesDefault = 64L * 1024 * 1024;
    private const long WatchCacheBytesDefault = 8L * 1024 * 1024;
    private const long BudgetBytesMin = 64L * 1024 * 1024;

    private static readonly RaftNodeOptions NodeDefaults = new();

    private readonly ConfiguredOptions _configured = new();
    private readonly IReadOnlyDictionary<NodeId, EndPoint> _members = NodeDefaults.Members;

    /// <inheritdoc cref="RaftNodeOptions.DataDirectory"/>
    public string? DataDirectory { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Storage"/>
    public IStorageDirectory? Storage { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.LogDirectory"/>
    public string? LogDirectory { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.OpenLog"/>
    public Func<string, ILogStore>? OpenLog { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.ClusterId"/>
    public string ClusterId { get; init; } = NodeDefaults.ClusterId;

    /// <inheritdoc cref="RaftNodeOptions.NodeId"/>
    public NodeId NodeId { get; init; } = NodeDefaults.NodeId;

    /// <inheritdoc cref="RaftNodeOptions.Listen"/>
    public IPEndPoint? Listen { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.ListenSocket"/>
    public Socket? ListenSocket { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Peers"/>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public string? Peers { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.PeerSource"/>
    public IPeerSource? PeerSource { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Voters"/>
    public int Voters { get; init; } = NodeDefaults.Voters;

    /// <inheritdoc cref="RaftNodeOptions.Zone"/>
    public string? Zone { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.MayFound"/>
    public bool MayFound { get; init; } = NodeDefaults.MayFound;

    /// <summary>Every voting member with its address, this one included; the same on all members.</summary>
    /// <value>Default empty: this member is the only one.</value>
    /// <remarks>
    /// They found the cluster; in a directory that is in use they are compared with those on record, as at <see cref="RaftNodeOptions.Members"/>.
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The binder of configurations knows no such keys and puts null here, beside what MembersSection reads.
        init => _members = value ?? _members;
    }

    /// <summary>The unit of the protocol's time; elections start after ten of these without a word from the leader.</summary>
    /// <value>Default 100 ms; 1 ms to 10 s. Too small: elections during pauses. Too large: slow fail-over.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan TickInterval { get; init; } = NodeDefaults.TickInterval;

    /// <summary>
    /// Units of <see cref="TickInterval"/> that this member waits beyond the others before it campaigns, so that others lead if any can.
    /// </summary>
    /// <value>Default 0, which means no preference; up to 10,000; 20 for a member that should lead only if no other can.</value>
    public int ElectionDelayTicks { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.LeaseReads"/>
    public bool LeaseReads { get; init; }

    /// <summary>How long one request may take before it fails. What fails in passing, busy or without a leader, is tried again until then.</summary>
    /// <value>Default 5 s. Too small: writes end as <see cref="WriteOutcome.Unknown"/> during a fail-over.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan RequestTimeout { get; init; } = NodeDefaults.RequestTimeout;

    /// <summary>The longest key that may be written.</summary>
    /// <value>Bytes; default 32 KiB; 1 to 32 KiB.</value>
    public int KeyBytesMax { get; init; } = KeyBytesLimit;

    /// <summary>The largest request, encoded: its keys, its values and a few bytes for each operation.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 KiB to 16 MiB. Larger requests hold up the smaller ones behind them.</value>
    public int RequestBytesMax { get; init; } = NodeDefaults.PayloadBytesMax;

    /// <summary>Most comparisons, or operations in one branch, of a transaction together with those it is nested in.</summary>
    /// <value>Default 128, as in etcd; 1 to 10,000.</value>
    public int TransactionOperationsMax { get; init; } = 128;

    /// <summary>
    /// How much memory the member may hold in all. <see cref="MemoryBytesMax"/>, <see cref="CacheBytes"/> and <see cref="WatchCacheBytes"/> shrink to
    /// fit it while they are at their defaults; the rest is for large requests and answers. <see cref="KeyValueStore.Memory"/> shows the parts.
    /// </summary>
    /// <value>
    /// Bytes; at least 64 MiB. Default 0: half of what the runtime may use, which in a container is three quarters of its limit. The other half is
    /// for garbage, the runtime and the application. Set it if the application needs more, or has several stores.
    /// </value>
    public long MemoryBudgetBytes { get; init; }

    /// <summary>How much may be held in memory for requests, messages and log entries; beyond it requests are refused as busy.</summary>
    /// <value>
    /// Bytes; default 256 MiB; at least sixteen times <see cref="RequestBytesMax"/> and a mebibyte, and six times for each other member.
    /// Beside it come <see cref="CacheBytes"/> and the runtime's own. See <see cref="RaftNodeOptions.MemoryBytesMax"/>.
    /// </value>
    public long MemoryBytesMax { get; init; } = NodeDefaults.MemoryBytesMax;

    /// <summary>Memory for pages of the store.</summary>
    /// <value>Bytes; default 64 MiB; at least 1 MiB. Too small: reads go to the disk.</value>
    public long CacheBytes { get; init; } = CacheBytesDefault;

    /// <summary>Memory for the newest changes, from which watches are served together.</summary>
    /// <value>Bytes; default 8 MiB; 0 or more. Too small: watches that come a little late each read the history for themselves.</value>
    public long WatchCacheBytes { get; init; } = WatchCacheBytesDefault;

    /// <summary>How much is applied before the store writes a checkpoint of itself.</summary>
    /// <value>
    /// Bytes of commands, and a quarter of the pages that a restart would have to read to apply them again; default 64 MiB; at least 64 KiB.
    /// Too small: more writing. Too large: slower restarts, more log.
    /// </value>
    public long CheckpointBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// How large the store may become, history included. When seven eighths are used, puts and grants of leases are refused with
    /// <see cref="RaftKvError.NoSpace"/> until keys were deleted and the history compacted; the last eighth is kept for that.
    /// </summary>
    /// <value>
    /// Bytes of the store's file that are in use; default 0: as large as the disk allows; else at least 1 MiB. Set it alike on all members. What is
    /// under way when it is reached is stored yet, and the file may be larger for a while by what was written since the last checkpoint.
    /// </value>
    public long StoreBytesMax { get; init; }

    /// <summary>
    /// Whether alarms that the leader raises stay until somebody ends them with <see cref="Housekeeping.StoreAlarms.EndAsync"/>, for operators who
    /// want to look first.
    /// </summary>
    /// <value>Default false: they end by themselves when their cause has gone.</value>
    public bool AlarmsStay { get; init; }

    /// <summary>
    /// Whether <c>raftkv</c> may operate this member on its port for members. It has to show <see cref="SharedSecret"/> or a certificate of the
    /// cluster, and may then read and change everything. Without either nobody is let in.
    /// </summary>
    /// <value>Default true.</value>
    public bool ServesOperators { get; init; } = true;

    /// <summary>How many revisions of history are kept. The leader gives up older ones by itself; reads and watches from there are refused.</summary>
    /// <value>Default 0: all. Up to an eighth more are there at times. With <see cref="HistoryTimeMax"/> whatever gives up more counts.</value>
    public long HistoryRevisionsMax { get; init; }

    /// <summary>How long history is kept. The leader gives up older revisions by itself; reads and watches from there are refused.</summary>
    /// <value>Default 0: for ever; else at least a second. Some are kept a sixteenth longer, or longer still after members were restarted.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan HistoryTimeMax { get; init; }

    /// <summary>The least time between two compactions for <see cref="HistoryRevisionsMax"/> or <see cref="HistoryTimeMax"/>.</summary>
    /// <value>Default 0: as soon as one is due. With more, a watch that was away for a moment goes on after a burst of writes too.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan CompactionInterval { get; init; }

    /// <summary>How much space the history may take. The leader gives up the oldest revisions; reads and watches from there are refused.</summary>
    /// <value>
    /// Bytes; 0 for no bound, else at least 1 MiB. Default null: 256 MiB in a cluster that was founded by <see cref="Peers"/>, and in a store
    /// without other bounds that got a replicated object while it had less than 64 MiB; none in any other. What is written in two
    /// seconds may come on top.
    /// </value>
    public long? HistoryBytesMax { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.StopTimeout"/>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan StopTimeout { get; init; } = NodeDefaults.StopTimeout;

    /// <summary>Whether this member founds nothing but waits until a cluster that exists adds it (<see cref="KeyValueStore.Members"/>).</summary>
    /// <value>Default false. Needs an address to listen on.</value>
    public bool JoinsExisting { get; init; }

    /// <summary>
    /// A member of a cluster that exists, any one of them, through which this member asks to be added; it goes on asking until it is.
    /// Implies <see cref="JoinsExisting"/>.
    /// </summary>
    /// <value>Default null. In the directory of a member that was added before it changes nothing, so that it can stay.</value>
    public EndPoint? JoinThrough { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Address"/>
    public EndPoint? Address { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Certificates"/>
    public ICertificateSource? Certificates { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.SharedSecret"/>
    public string? SharedSecret { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.AlsoListen"/>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; init; } = NodeDefaults.AlsoListen;

    /// <inheritdoc cref="RaftNodeOptions.AlternativeAddresses"/>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; init; }

    /// <summary>How much of the log is kept for members that lag; one further behind gets a copy of the store instead.</summary>
    /// <value>Bytes; default 256 MiB; 0 or more.</value>
    public long LogBytesKeptMax { get; init; } = NodeDefaults.LogBytesKeptMax;

    /// <inheritdoc cref="RaftNodeOptions.LogSegmentBytes"/>
    public long LogSegmentBytes { get; init; } = NodeDefaults.LogSegmentBytes;

    /// <inheritdoc cref="RaftNodeOptions.OpenTransport"/>
    public Func<TransportSetup, ITransport>? OpenTransport { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Connections"/>
    public IConnectionProvider? Connections { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.ActivatesFormats"/>
    public bool ActivatesFormats { get; init; } = NodeDefaults.ActivatesFormats;

    /// <inheritdoc cref="RaftNodeOptions.ReplaceVoterAfter"/>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan ReplaceVoterAfter { get; init; } = NodeDefaults.ReplaceVoterAfter;

    /// <inheritdoc cref="RaftNodeOptions.RemoveMemberAfter"/>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan RemoveMemberAfter { get; init; } = NodeDefaults.RemoveMemberAfter;

    /// <summary>
    /// How often the members compare a slice of their stores, of a few megabytes; one whose store differs from that of the majority is rebuilt.
    /// </summary>
    /// <value>Default 5 s; 0 for never, up to one day. Too large: it takes longer until the whole store was compared.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public TimeSpan AttestationInterval { get; init; } = NodeDefaults.AttestationInterval;

    /// <summary>Has the leader save full backups and the changes between them, to a folder or another target.</summary>
    /// <value>Default null: none. <see cref="KeyValueStore.BackupStatus"/> tells how they are.</value>
    public BackupOptions? Backup { get; init; }

    /// <summary>Has a new cluster begin with a state that <see cref="Backup"/> saved. Set it alike on all members.</summary>
    /// <value>Default null: a new cluster begins empty. In a cluster that has ever held a key it changes nothing, so that it can stay.</value>
    /// <remarks>A member with an empty store is open only once it has its cluster's state. It fails to open if it leads and cannot restore.</remarks>
    public RestoreOptions? Restore { get; init; }

    /// <summary>Where time comes from.</summary>
    /// <value>
    /// Default <see cref="TimeProvider.System"/>. A store that is alone, without an address, takes only the time of leases and the age of its history
    /// from it, and so works while it stands still.
    /// </value>
    public TimeProvider TimeProvider { get; init; } = NodeDefaults.TimeProvider;

    /// <summary>
    /// The clock by which leases end, and with them locks and other holds. For tests: advancing it ends them, while elections and the deadlines of
    /// requests go on by <see cref="TimeProvider"/>. All members of a cluster get the same one.
    /// </summary>
    /// <value>Default null: <see cref="TimeProvider"/>.</value>
    public TimeProvider? LeaseTimeProvider { get; init; }

    /// <summary>Where log messages go.</summary>
    /// <value>Default null: nowhere.</value>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary><see cref="NodeId"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; init => NodeId = _configured.NodeId(value, NodeId); }

    /// <summary><see cref="Listen"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; init => Listen = _configured.Listen(value, Listen); }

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

    /// <summary><see cref="AlsoListen"/> in a configuration, where it cannot be set. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; init => _configured.Refuse(value); }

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

    /// <summary><see cref="HistoryTimeMax"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(HistoryTimeMax))]
    public IConfigurationSection? HistoryTimeMaxSection { get => null; init => HistoryTimeMax = _configured.Duration(value, HistoryTimeMax); }

    /// <summary><see cref="CompactionInterval"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(CompactionInterval))]
    public IConfigurationSection? CompactionIntervalSection
    {
        get => null;
        init => CompactionInterval = _configured.Duration(value, CompactionInterval);
    }

    internal const int KeyBytesLimit = 32 * 1024;

    /// <summary>What each part gets of the budget.</summary>
    internal StoreMemory DivideMemory()
    {
        long budget = Math.Max(BudgetBytesMin, MemoryBudgetBytes != 0 ? MemoryBudgetBytes : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2);
        long nodeMin = MemoryMinimum.Bytes(RequestBytesMax, Members.Count - 1);
        long node = Fit(MemoryBytesMax, NodeDefaults.MemoryBytesMax, Math.Max(budget / 8 * 3, nodeMin));
        long cache = Fit(CacheBytes, CacheBytesDefault, budget / 4);
        long watches = Fit(WatchCacheBytes, WatchCacheBytesDefault, budget / 32);
        // The node never fills all of its shares at once.
        long calls = Math.Max(budget / 3, budget - Math.Min(node, budget) - Math.Min(cache, budget) - (2 * Math.Min(watches, budget)));
        return new StoreMemory
        {
            BudgetBytes = budget,
            NodeBytes = node,
            CacheBytes = cache,
            WatchCacheBytes = watches,
            RequestBytes = Math.Max(calls / 5 * 2, 2L * RequestBytesMax),
            AnswerBytes = Math.Max(calls / 5 * 3, 4L * RequestBytesMax),
        };

        static long Fit(long bytes, long usual, long share) => bytes == usual ? Math.Min(bytes, share) : bytes;
    }

    /// <summary>
    /// The clock for ticks and deadlines. A member cannot even take up its format while they stand still, and one that reaches nobody has no
    /// elections that a test could want to pace.
    /// </summary>
    internal TimeProvider MemberTime => Listen is null && ListenSocket is null && OpenTransport is null && Peers is null && PeerSource is null
        && Connections is null
        ? TimeProvider.System
        : TimeProvider;

    /// <summary>What the node needs to know of these options.</summary>
    internal RaftNodeOptions ForNode() => new()
    {
        NodeId = NodeId,
        ClusterId = ClusterId,
        DataDirectory = DataDirectory,
        Storage = Storage,
        LogDirectory = LogDirectory,
        OpenLog = OpenLog,
        Listen = Listen,
        ListenSocket = ListenSocket,
        Members = Members,
        Peers = Peers,
        PeerSource = PeerSource,
        Voters = Voters,
        Zone = Zone,
        MayFound = MayFound,
        TickInterval = TickInterval,
        ElectionDelayTicks = ElectionDelayTicks,
        LeaseReads = LeaseReads,
        RequestTimeout = RequestTimeout,
        StopTimeout = StopTimeout,
        JoinsExisting = JoinsExisting,
        JoinThrough = JoinThrough,
        Address = Address,
        Certificates = Certificates,
        SharedSecret = SharedSecret,
        PreviousSharedSecret = PreviousSharedSecret,
        AlsoListen = AlsoListen,
        AlternativeAddresses = AlternativeAddresses,
        LogBytesKeptMax = LogBytesKeptMax,
        LogSegmentBytes = LogSegmentBytes,
        OpenTransport = OpenTransport,
        Connections = Connections,
        PayloadBytesMax = RequestBytesMax,
        MemoryBytesMax = DivideMemory().NodeBytes,
        FormatMin = MachineFormat.First,
        FormatMax = MachineFormat.Newest,
        ActivatesFormats = ActivatesFormats,
        ReplaceVoterAfter = ReplaceVoterAfter,
        RemoveMemberAfter = RemoveMemberAfter,
        AttestationInterval = AttestationInterval,
        TimeProvider = MemberTime,
        LoggerFactory = LoggerFactory,
    };

    /// <summary>Looks for mistakes, as opening a store does first; nothing is touched.</summary>
    /// <returns>One sentence for each mistake, with the names of the options; empty when there is none.</returns>
    public IReadOnlyList<string> FindMistakes() => [.. Mistakes(), .. ForNode().FindMistakes()];

    /// <summary>One sentence for each mistake among the options that the façade adds; the node checks its own.</summary>
    internal IEnumerable<string> Mistakes()
    {
        foreach (string mistake in _configured.Mistakes.Concat(Backup?.Mistakes() ?? []).Concat(Restore?.Mistakes() ?? []))
            yield return mistake;
        if (KeyBytesMax is < 1 or > KeyBytesLimit)
            yield return $"KeyBytesMax is {KeyBytesMax}, but must be between 1 and {KeyBytesLimit}.";
        if (RequestBytesMax < StoreLimits.RequestBytesMin || RequestBytesMax > StoreLimits.RequestBytesMax)
        {
            yield return $"RequestBytesMax is {RequestBytesMax}, but must be between {StoreLimits.RequestBytesMin} and "
                + $"{StoreLimits.RequestBytesMax}.";
        }
        if (TransactionOperationsMax < 1 || TransactionOperationsMax > StoreLimits.TransactionOperationsMax)
        {
            yield return $"TransactionOperationsMax is {TransactionOperationsMax}, but must be between 1 and "
                + $"{StoreLimits.TransactionOperationsMax}.";
        }
        if (MemoryBudgetBytes is not 0 and < BudgetBytesMin)
            yield return $"MemoryBudgetBytes is {MemoryBudgetBytes}, but must be 0 or at least {BudgetBytesMin}.";
        if (CacheBytes < 1024 * 1024)
            yield return $"CacheBytes is {CacheBytes}, but must be at least {1024 * 1024}.";
        if (CheckpointBytes < 64 * 1024)
            yield return $"CheckpointBytes is {CheckpointBytes}, but must be at least {64 * 1024}.";
        if (WatchCacheBytes < 0)
            yield return $"WatchCacheBytes is {WatchCacheBytes}, but must be 0 or more.";
        if (StoreBytesMax != 0 && StoreBytesMax < StoreLimits.StoreBytesMin)
            yield return $"StoreBytesMax is {StoreBytesMax}, but must be 0 or at least {StoreLimits.StoreBytesMin}.";
        if (HistoryBytesMax is not (null or 0 or >= 1024 * 1024))
            yield return $"HistoryBytesMax is {HistoryBytesMax}, but must be 0 or at least {1024 * 1024}.";
        if (HistoryRevisionsMax < 0)
            yield return $"HistoryRevisionsMax is {HistoryRevisionsMax}, but must be 0 or more.";
        if (HistoryTimeMax != TimeSpan.Zero && HistoryTimeMax < StoreLimits.HistoryTimeMin)
            yield return $"HistoryTimeMax is {HistoryTimeMax}, but must be 0 or at least a second.";
        if (CompactionInterval < TimeSpan.Zero)
            yield return $"CompactionInterval is {CompactionInterval}, but must be 0 or more.";
    }
}
