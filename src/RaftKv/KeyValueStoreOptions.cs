using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Encryption;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv;

/// <summary>The settings of a store. If only <see cref="DataDirectory"/> is set, the store is a cluster with one member.</summary>
/// <remarks>
/// You can bind the options from configuration: <c>configuration.GetSection("Store").Get&lt;KeyValueStoreOptions&gt;()</c>. Write addresses as
/// <c>127.0.0.1:7001</c> or <c>db1.example:7001</c>, and <see cref="Members"/> as a section whose keys are member IDs. Invalid values are reported
/// when the store is opened. The source-generated configuration binder is not supported, because the properties are init-only.
/// </remarks>
public sealed class KeyValueStoreOptions
{
    private const long CacheBytesDefault = 64L * 1024 * 1024;
    private const long WatchCacheBytesDefault = 8L * 1024 * 1024;
    private const long MemoryBudgetBytesMin = 64L * 1024 * 1024;

    private static readonly RaftNodeOptions NodeDefaults = new();

    private readonly OptionSectionParser _sectionParser = new();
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
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public string? Peers { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.PeerSource"/>
    public IPeerSource? PeerSource { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Voters"/>
    public int Voters { get; init; } = NodeDefaults.Voters;

    /// <inheritdoc cref="RaftNodeOptions.Zone"/>
    public string? Zone { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.MayFound"/>
    public bool MayFound { get; init; } = NodeDefaults.MayFound;

    /// <summary>The ID and address of every voter, including this member. Use the same list on all members.</summary>
    /// <value>Default empty, for a cluster with one member.</value>
    /// <remarks>
    /// These members bootstrap the cluster. On later starts, the list is compared with the recorded members; see
    /// <see cref="RaftNodeOptions.Members"/>.
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The configuration binder cannot parse NodeId keys and assigns null. Keep the value that MembersSection read.
        init => _members = value ?? _members;
    }

    /// <summary>The protocol's unit of time. A follower starts an election after at least ten ticks without a heartbeat from the leader.</summary>
    /// <value>Default 100 ms; 1 ms to 10 s. If it is too short, process pauses cause elections. If it is too long, failover is slow.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan TickInterval { get; init; } = NodeDefaults.TickInterval;

    /// <summary>
    /// The additional ticks that this member waits before it starts an election, so that other members are preferred as the leader.
    /// </summary>
    /// <value>Default 0, for no preference; at most 10,000. Use 20 for a member that should be the leader only if no other member can.</value>
    public int ElectionDelayTicks { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.LeaseReads"/>
    public bool LeaseReads { get; init; }

    /// <summary>How long a request may take. Transient failures, such as a busy member or a missing leader, are retried until then.</summary>
    /// <value>Default 5 s. If it is too short, writes fail with <see cref="WriteOutcome.Unknown"/> during a failover.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan RequestTimeout { get; init; } = NodeDefaults.RequestTimeout;

    /// <summary>The maximum key size.</summary>
    /// <value>Bytes; default 32 KiB; 1 to 32 KiB.</value>
    [Setting(Min = 1, Max = SupportedKeyBytesMax)]
    public int KeyBytesMax { get; init; } = SupportedKeyBytesMax;

    /// <summary>The maximum encoded size of a request: its keys, its values and a few bytes per operation.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 KiB to 16 MiB. A large request delays the requests behind it.</value>
    [Setting(Min = StoreOptionLimits.RequestBytesMin, Max = StoreOptionLimits.RequestBytesMax)]
    public int RequestBytesMax { get; init; } = NodeDefaults.PayloadBytesMax;

    /// <summary>
    /// The maximum number of conditions in a transaction, and of operations in one branch. Enclosing transactions count toward the limit.
    /// </summary>
    /// <value>Default 128, as in etcd; 1 to 10,000.</value>
    [Setting(Min = 1, Max = StoreOptionLimits.TransactionOperationsMax)]
    public int TransactionOperationsMax { get; init; } = 128;

    /// <summary>
    /// The total memory that the member may use. <see cref="MemoryBytesMax"/>, <see cref="CacheBytes"/> and <see cref="WatchCacheBytes"/> shrink to
    /// fit, unless you set them. The rest is for large requests and responses. <see cref="KeyValueStore.Memory"/> shows the split.
    /// </summary>
    /// <value>
    /// Bytes; at least 64 MiB. Default 0, for half of the memory that is available to the runtime. In a container, three quarters of its limit are
    /// available to the runtime. Set a budget if your application needs more than the other half, or has several stores.
    /// </value>
    [Setting(
        Min = MemoryBudgetBytesMin, AllowsZero = true, CommandLineFlag = "memory-budget-bytes",
        HelpText = "the memory budget; 0 for three eighths of the container's limit")]
    public long MemoryBudgetBytes { get; init; }

    /// <summary>The maximum memory for requests, messages and log entries. Beyond it, requests are rejected as busy.</summary>
    /// <value>
    /// Bytes; default 256 MiB. It must be at least 16 times the sum of <see cref="RequestBytesMax"/> and 1 MiB, and at least 6 times that sum for
    /// each other member. It does not include <see cref="CacheBytes"/>. See <see cref="RaftNodeOptions.MemoryBytesMax"/>.
    /// </value>
    public long MemoryBytesMax { get; init; } = NodeDefaults.MemoryBytesMax;

    /// <summary>The size of the store's page cache.</summary>
    /// <value>Bytes; default 64 MiB; at least 1 MiB. If it is too small, reads go to the disk.</value>
    [Setting(Min = 1024 * 1024)]
    public long CacheBytes { get; init; } = CacheBytesDefault;

    /// <summary>The size of the cache of recent changes, which all watches share.</summary>
    /// <value>Bytes; default 8 MiB; 0 or more. If it is too small, each watch that lags slightly reads the history separately.</value>
    [Setting(Min = 0)]
    public long WatchCacheBytes { get; init; } = WatchCacheBytesDefault;

    /// <summary>How much data is applied between two checkpoints of the store.</summary>
    /// <value>
    /// Bytes; default 64 MiB; at least 64 KiB. It counts the commands, plus a quarter of the pages that a restart would read to replay them. A
    /// smaller value causes more disk writes. A larger value causes slower restarts and a longer log.
    /// </value>
    [Setting(Min = 64 * 1024)]
    public long CheckpointBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The store's quota, including its history. At seven eighths of the quota, puts and new leases fail with <see cref="RaftKvError.NoSpace"/> until
    /// you delete keys and compact the history. The last eighth is reserved for that cleanup, and for consumers that drain a queue.
    /// </summary>
    /// <value>
    /// Bytes in use in the store's file. Default 0, for no quota; otherwise at least 1 MiB. Use the same value on all members. Writes that are in
    /// flight when the limit is reached still succeed. The file can be larger temporarily, by the data written since the last checkpoint.
    /// </value>
    [Setting(Min = StoreOptionLimits.StoreBytesMin, AllowsZero = true)]
    public long StoreBytesMax { get; init; }

    /// <summary>Whether the leader's alarms stay active until an operator clears them with <see cref="Housekeeping.StoreAlarms.EndAsync"/>.</summary>
    /// <value>Default false: an alarm is cleared automatically when its cause is gone.</value>
    public bool AlarmsStay { get; init; }

    /// <summary>
    /// Whether <c>raftkv</c> can administer this member through its peer port. The tool must present <see cref="SharedSecret"/> or a certificate of
    /// the cluster, and then has full access. If neither is configured, the tool cannot connect.
    /// </summary>
    /// <value>Default true.</value>
    public bool ServesOperators { get; init; } = true;

    /// <summary>The number of revisions to keep in the history. The leader compacts older revisions automatically.</summary>
    /// <value>
    /// Default 0, for no limit. Up to one eighth more are kept temporarily. If <see cref="HistoryTimeMax"/> is also set, the stricter limit applies.
    /// </value>
    [Setting(Min = 0)]
    public long HistoryRevisionsMax { get; init; }

    /// <summary>How long to keep the history. The leader compacts older revisions automatically.</summary>
    /// <value>
    /// Default 0, for no limit; otherwise at least one second. A revision may be kept one sixteenth longer, or more after downtime.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = StoreOptionLimits.HistoryRetentionTicksMin, AllowsZero = true, RangeText = "at least a second")]
    public TimeSpan HistoryTimeMax { get; init; }

    /// <summary>The minimum time between two compactions for <see cref="HistoryRevisionsMax"/> or <see cref="HistoryTimeMax"/>.</summary>
    /// <value>
    /// Default 0, which compacts as soon as a limit is exceeded. An interval lets a briefly disconnected watch resume after a burst of writes.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0)]
    public TimeSpan CompactionInterval { get; init; }

    /// <summary>The maximum size of the history. The leader compacts the oldest revisions automatically.</summary>
    /// <value>
    /// Bytes; 0 for no limit, otherwise at least 1 MiB. The history can exceed it by about two seconds of writes. Default null, which means 256 MiB
    /// for a store that started empty without a history option or with <see cref="Peers"/>. It also means 256 MiB if the store has no other
    /// retention and was smaller than 64 MiB when it got its first replicated object, or was first used by Orleans or FusionCache. Otherwise, as for
    /// etcd's data, null means no limit.
    /// The default is at most half of <see cref="StoreBytesMax"/>, and that history is dropped before a write is rejected for lack of space.
    /// </value>
    [Setting(Min = 1024 * 1024, AllowsZero = true)]
    public long? HistoryBytesMax { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.StopTimeout"/>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan StopTimeout { get; init; } = NodeDefaults.StopTimeout;

    /// <summary>
    /// Whether this member waits to be added to an existing cluster (<see cref="KeyValueStore.Members"/>) instead of bootstrapping one.
    /// </summary>
    /// <value>Default false. It requires an address to listen on.</value>
    public bool JoinsExisting { get; init; }

    /// <summary>
    /// The address of any member of an existing cluster. This member asks it to be added, and retries until it succeeds. Implies
    /// <see cref="JoinsExisting"/>.
    /// </summary>
    /// <value>Default null. It is ignored after the member has joined, so you can leave it set.</value>
    public EndPoint? JoinThrough { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Address"/>
    public EndPoint? Address { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Certificates"/>
    public ICertificateSource? Certificates { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.SharedSecret"/>
    public string? SharedSecret { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.AllowsUnauthenticatedMembers"/>
    public bool AllowsUnauthenticatedMembers { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.AlsoListen"/>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; init; } = NodeDefaults.AlsoListen;

    /// <inheritdoc cref="RaftNodeOptions.AlternativeAddresses"/>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; init; }

    /// <summary>How much of the log is kept for lagging members. A member that is further behind receives a snapshot instead.</summary>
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
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan ReplaceVoterAfter { get; init; } = NodeDefaults.ReplaceVoterAfter;

    /// <inheritdoc cref="RaftNodeOptions.RemoveMemberAfter"/>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan RemoveMemberAfter { get; init; } = NodeDefaults.RemoveMemberAfter;

    /// <summary>How often the members compare a few megabytes of their stores. A member whose store differs from the majority's is rebuilt.</summary>
    /// <value>
    /// Default 5 s; 0 to disable; at most one day. With a longer interval, it takes longer to compare the whole store. After an expensive part of the
    /// history, the members wait for up to 60 intervals.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    public TimeSpan AttestationInterval { get; init; } = NodeDefaults.AttestationInterval;

    /// <summary>Enables automatic backups. The leader saves full backups, and the changes between them, to a folder or another target.</summary>
    /// <value>Default null, for no backups. <see cref="KeyValueStore.BackupStatus"/> reports their status.</value>
    /// <remarks>Without <see cref="Restore"/>, no new cluster is bootstrapped while the target holds backups or cannot be read.</remarks>
    public BackupOptions? Backup { get; init; }

    /// <summary>Restores a state that <see cref="Backup"/> saved when a new cluster is bootstrapped. Use the same settings on all members.</summary>
    /// <value>Default null: a new cluster starts empty. A cluster that has ever held a key ignores it, so you can leave it set.</value>
    /// <remarks>
    /// A member with an empty store does not open until it has the cluster's state. If it is the leader and cannot restore, opening fails.
    /// </remarks>
    public RestoreOptions? Restore { get; init; }

    /// <summary>
    /// Encrypts the files of <see cref="Backup"/> and of <see cref="KeyValueStore.BackupAsync"/>, and decrypts them for a restore. Use the same key
    /// on all members. Keep a copy outside the cluster, because the backups cannot be restored without it.
    /// </summary>
    /// <value>Default null, for plain files; otherwise at least 32 random characters, such as the output of <c>openssl rand -hex 32</c>.</value>
    public string? BackupEncryptionKey { get; init; }

    /// <summary>The old key, while you rotate <see cref="BackupEncryptionKey"/>. It only decrypts.</summary>
    /// <value>Default null. To turn encryption off, set only this key.</value>
    public string? PreviousBackupEncryptionKey { get; init; }

    /// <summary>The source of time.</summary>
    /// <value>
    /// Default <see cref="TimeProvider.System"/>. A single member without an address uses it only for leases and for the age of the history, so it
    /// also works with a stopped fake clock.
    /// </value>
    public TimeProvider TimeProvider { get; init; } = NodeDefaults.TimeProvider;

    /// <summary>
    /// The clock for leases and locks, for use in tests. Advancing it expires leases, while Raft elections and request timeouts still use
    /// <see cref="TimeProvider"/>. Give all members of a cluster the same instance.
    /// </summary>
    /// <value>Default null, which uses <see cref="TimeProvider"/>.</value>
    public TimeProvider? LeaseTimeProvider { get; init; }

    /// <summary>The factory for the store's loggers.</summary>
    /// <value>Default null, for no logging.</value>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Binds <see cref="NodeId"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; init => NodeId = _sectionParser.ReadNodeId(value, NodeId); }

    /// <summary>Binds <see cref="Listen"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; init => Listen = _sectionParser.ReadListenAddress(value, Listen); }

    /// <summary>Binds <see cref="Members"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Members))]
    public IConfigurationSection? MembersSection { get => null; init => _members = _sectionParser.ReadMembers(value, _members); }

    /// <summary>Binds <see cref="Peers"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Peers))]
    public IConfigurationSection? PeersSection { get => null; init => Peers = _sectionParser.ReadList(value) ?? Peers; }

    /// <summary>Binds <see cref="JoinThrough"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(JoinThrough))]
    public IConfigurationSection? JoinThroughSection { get => null; init => JoinThrough = _sectionParser.ReadAddress(value, JoinThrough); }

    /// <summary>Binds <see cref="Address"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Address))]
    public IConfigurationSection? AddressSection { get => null; init => Address = _sectionParser.ReadAddress(value, Address); }

    /// <summary>Reports an error if <see cref="AlsoListen"/> is set in configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; init => _sectionParser.RecordError(value); }

    /// <summary>Reports an error if <see cref="Certificates"/> is set in configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Certificates))]
    public IConfigurationSection? CertificatesSection { get => null; init => _sectionParser.RecordError(value); }

    /// <summary>Binds <see cref="TickInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(TickInterval))]
    public IConfigurationSection? TickIntervalSection { get => null; init => TickInterval = _sectionParser.ReadDuration(value, TickInterval); }

    /// <summary>Binds <see cref="RequestTimeout"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RequestTimeout))]
    public IConfigurationSection? RequestTimeoutSection { get => null; init => RequestTimeout = _sectionParser.ReadDuration(value, RequestTimeout); }

    /// <summary>Binds <see cref="StopTimeout"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(StopTimeout))]
    public IConfigurationSection? StopTimeoutSection { get => null; init => StopTimeout = _sectionParser.ReadDuration(value, StopTimeout); }

    /// <summary>Binds <see cref="ReplaceVoterAfter"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(ReplaceVoterAfter))]
    public IConfigurationSection? ReplaceVoterAfterSection
    {
        get => null;
        init => ReplaceVoterAfter = _sectionParser.ReadDuration(value, ReplaceVoterAfter);
    }

    /// <summary>Binds <see cref="RemoveMemberAfter"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(RemoveMemberAfter))]
    public IConfigurationSection? RemoveMemberAfterSection
    {
        get => null;
        init => RemoveMemberAfter = _sectionParser.ReadDuration(value, RemoveMemberAfter);
    }

    /// <summary>Binds <see cref="AttestationInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AttestationInterval))]
    public IConfigurationSection? AttestationIntervalSection
    {
        get => null;
        init => AttestationInterval = _sectionParser.ReadDuration(value, AttestationInterval);
    }

    /// <summary>Binds <see cref="HistoryTimeMax"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(HistoryTimeMax))]
    public IConfigurationSection? HistoryTimeMaxSection { get => null; init => HistoryTimeMax = _sectionParser.ReadDuration(value, HistoryTimeMax); }

    /// <summary>Binds <see cref="CompactionInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(CompactionInterval))]
    public IConfigurationSection? CompactionIntervalSection
    {
        get => null;
        init => CompactionInterval = _sectionParser.ReadDuration(value, CompactionInterval);
    }

    internal const int SupportedKeyBytesMax = 32 * 1024;

    /// <summary>Describes the copies of old data that the host keeps for a rollback. An erasure reports them, and does not delete them.</summary>
    internal Func<IEnumerable<string>>? DescribeRollbackCopies { get; init; }

    /// <summary>Whether the host runs this cluster like a restore drill. Its backups then do not replace those of the original cluster.</summary>
    internal bool MayBeRestoreDrill { get; init; }

    /// <inheritdoc cref="Node.Start.NewStoreChecks"/>
    internal Node.Start.NewStoreChecks NewStoreChecks { get; set; } = new();

    /// <summary>Whether any option limits the history, or turns its limit off.</summary>
    internal bool HasHistoryOption => HistoryBytesMax is not null || HistoryRevisionsMax > 0 || HistoryTimeMax > TimeSpan.Zero;

    internal BackupKeyRing CreateBackupKeyRing() => new(BackupEncryptionKey, PreviousBackupEncryptionKey);

    /// <summary>Divides the memory budget among the components.</summary>
    internal StoreMemory DivideMemoryBudget()
    {
        long budgetBytes = Math.Max(
            MemoryBudgetBytesMin, MemoryBudgetBytes != 0 ? MemoryBudgetBytes : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2);
        long nodeBytesMin = MinimumMemoryCalculator.RequiredBytes(RequestBytesMax, Members.Count - 1);
        long nodeBytes = ShrinkIfDefault(MemoryBytesMax, NodeDefaults.MemoryBytesMax, Math.Max(budgetBytes / 8 * 3, nodeBytesMin));
        long cacheBytes = ShrinkIfDefault(CacheBytes, CacheBytesDefault, budgetBytes / 4);
        long watchCacheBytes = ShrinkIfDefault(WatchCacheBytes, WatchCacheBytesDefault, budgetBytes / 32);
        // The node never uses its whole share at once, so calls may overcommit: they get at least a third of the budget.
        long requestAndResponseBytes = Math.Max(
            budgetBytes / 3,
            budgetBytes - Math.Min(nodeBytes, budgetBytes) - Math.Min(cacheBytes, budgetBytes) - (2 * Math.Min(watchCacheBytes, budgetBytes)));
        return new StoreMemory
        {
            BudgetBytes = budgetBytes,
            NodeBytes = nodeBytes,
            CacheBytes = cacheBytes,
            WatchCacheBytes = watchCacheBytes,
            RequestBytes = Math.Max(requestAndResponseBytes / 5 * 2, 2L * RequestBytesMax),
            AnswerBytes = Math.Max(requestAndResponseBytes / 5 * 3, 4L * RequestBytesMax),
        };

        static long ShrinkIfDefault(long configuredBytes, long defaultBytes, long budgetShareBytes) =>
            configuredBytes == defaultBytes ? Math.Min(configuredBytes, budgetShareBytes) : configuredBytes;
    }

    /// <summary>
    /// The clock for ticks and deadlines. A standalone member uses the system clock, because it could not even activate its format with a stopped
    /// fake clock. Such a member has no elections that a test would need to control.
    /// </summary>
    internal TimeProvider NodeTimeProvider => Listen is null && ListenSocket is null && OpenTransport is null && Peers is null && PeerSource is null
        && Connections is null
        ? TimeProvider.System
        : TimeProvider;

    /// <summary>Creates the node's options from these options.</summary>
    internal RaftNodeOptions ToNodeOptions(int formatMax = MachineFormat.Newest) => OptionsPropertyTable<KeyValueStoreOptions>.CopyMatchingOptionsTo(
        this, new RaftNodeOptions
    {
        PayloadBytesMax = RequestBytesMax,
        MemoryBytesMax = DivideMemoryBudget().NodeBytes,
        FormatMin = MachineFormat.First,
        FormatMax = formatMax,
        TimeProvider = NodeTimeProvider,
        NewStoreChecks = NewStoreChecks with { ReasonToExpectMembers = NewStoreChecks.ReasonToExpectMembers ?? _sectionParser.BlankListReason },
    }, nameof(MemoryBytesMax), nameof(TimeProvider));

    /// <summary>Validates the options without opening the store.</summary>
    /// <returns>One message for each error, with the names of the options. The list is empty if the options are valid.</returns>
    public IReadOnlyList<string> FindMistakes() => [.. Validate(), .. ToNodeOptions().FindMistakes()];

    /// <summary>Returns one message for each invalid option of the key-value layer. The node validates its own options.</summary>
    internal IEnumerable<string> Validate() => _sectionParser.Errors.Concat(Backup?.ValidationErrors() ?? []).Concat(Restore?.Validate() ?? [])
        .Concat(OptionsPropertyTable<KeyValueStoreOptions>.FindErrors(this))
        .Append(LocalPathValidator.FindBackupInsideDataError(
            "Backup:Folder", BucketUrlResolver.PathOrNull(Backup?.Folder), DataDirectory ?? (Storage as OsDirectory)?.Path))
        .Append(BackupKeyRing.GetValidationError(nameof(BackupEncryptionKey), BackupEncryptionKey, encrypts: Backup is not null))
        .Append(BackupKeyRing.GetValidationError(nameof(PreviousBackupEncryptionKey), PreviousBackupEncryptionKey)).OfType<string>();
}
