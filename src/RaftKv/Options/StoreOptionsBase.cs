using System.ComponentModel;
using Microsoft.Extensions.Configuration;

namespace RaftKv;

/// <summary>The settings of a member that runs the key-value store, with or without a .NET host.</summary>
public abstract class StoreOptionsBase : MemberOptionsBase
{
    internal const int SupportedKeyBytesMax = 32 * 1024;

    private protected const long CacheBytesDefault = 64L * 1024 * 1024;
    private protected const long WatchCacheBytesDefault = 8L * 1024 * 1024;
    private protected const long MemoryBudgetBytesMin = 64L * 1024 * 1024;

    private protected StoreOptionsBase()
    {
    }

    /// <summary>The maximum key size.</summary>
    /// <value>Bytes; default 32 KiB; 1 to 32 KiB.</value>
    [Setting(Min = 1, Max = SupportedKeyBytesMax)]
    public int KeyBytesMax { get; set; } = SupportedKeyBytesMax;

    /// <summary>The maximum encoded size of a request: its keys, its values and a few bytes per operation.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 KiB to 16 MiB. A large request delays the requests behind it.</value>
    [Setting(Min = StoreOptionLimits.RequestBytesMin, Max = StoreOptionLimits.RequestBytesMax)]
    public int RequestBytesMax { get; set; } = PayloadBytesMaxDefault;

    /// <summary>
    /// The maximum number of conditions in a transaction, and of operations in one branch. Enclosing transactions count toward the limit.
    /// </summary>
    /// <value>Default 128, as in etcd; 1 to 10,000.</value>
    [Setting(Min = 1, Max = StoreOptionLimits.TransactionOperationsMax)]
    public int TransactionOperationsMax { get; set; } = 128;

    /// <summary>
    /// The total memory that the member may use. <see cref="MemberOptionsBase.MemoryBytesMax"/>, <see cref="CacheBytes"/> and
    /// <see cref="WatchCacheBytes"/> shrink to fit, unless you set them. The rest is for large requests and responses.
    /// <see cref="KeyValueStore.Memory"/> shows the split.
    /// </summary>
    /// <value>
    /// Bytes; at least 64 MiB. Default 0, for half of the memory that is available to the runtime. In a container, three quarters of its limit are
    /// available to the runtime. Set a budget if your application needs more than the other half, or has several stores.
    /// </value>
    [Setting(
        Min = MemoryBudgetBytesMin, AllowsZero = true, CommandLineFlag = "memory-budget-bytes",
        HelpText = "the memory budget; 0 for three eighths of the container's limit")]
    public long MemoryBudgetBytes { get; set; }

    /// <summary>The size of the store's page cache.</summary>
    /// <value>Bytes; default 64 MiB; at least 1 MiB. If it is too small, reads go to the disk.</value>
    [Setting(Min = 1024 * 1024)]
    public long CacheBytes { get; set; } = CacheBytesDefault;

    /// <summary>The size of the cache of recent changes, which all watches share.</summary>
    /// <value>Bytes; default 8 MiB; 0 or more. If it is too small, each watch that lags slightly reads the history separately.</value>
    [Setting(Min = 0)]
    public long WatchCacheBytes { get; set; } = WatchCacheBytesDefault;

    /// <summary>How much data is applied between two checkpoints of the store.</summary>
    /// <value>
    /// Bytes; default 64 MiB; at least 64 KiB. It counts the commands, plus a quarter of the pages that a restart would read to replay them. A
    /// smaller value causes more disk writes. A larger value causes slower restarts and a longer log.
    /// </value>
    [Setting(Min = 64 * 1024)]
    public long CheckpointBytes { get; set; } = 64L * 1024 * 1024;

    /// <summary>
    /// The store's quota, including its history. At seven eighths of the quota, puts and new leases fail with <see cref="RaftKvError.NoSpace"/> until
    /// you delete keys and compact the history. The last eighth is reserved for that cleanup, and for consumers that drain a queue.
    /// </summary>
    /// <value>
    /// Bytes in use in the store's file. Default 0, for no quota; otherwise at least 1 MiB. Use the same value on all members. Writes that are in
    /// flight when the limit is reached still succeed. The file can be larger temporarily, by the data written since the last checkpoint.
    /// </value>
    [Setting(Min = StoreOptionLimits.StoreBytesMin, AllowsZero = true)]
    public long StoreBytesMax { get; set; }

    /// <summary>Whether the leader's alarms stay active until an operator clears them with <see cref="Housekeeping.StoreAlarms.EndAsync"/>.</summary>
    /// <value>Default false: an alarm is cleared automatically when its cause is gone.</value>
    public bool AlarmsStay { get; set; }

    /// <summary>
    /// Whether <c>raftkv</c> can administer this member through its peer port. The tool must present <see cref="MemberOptionsBase.SharedSecret"/> or
    /// a certificate of the cluster, and then has full access. If neither is configured, the tool cannot connect.
    /// </summary>
    /// <value>Default true.</value>
    public bool ServesOperators { get; set; } = true;

    /// <summary>The number of revisions to keep in the history. The leader compacts older revisions automatically.</summary>
    /// <value>
    /// Default 0, for no limit. Up to one eighth more are kept temporarily. If <see cref="HistoryTimeMax"/> is also set, the stricter limit applies.
    /// </value>
    [Setting(Min = 0)]
    public long HistoryRevisionsMax { get; set; }

    /// <summary>How long to keep the history. The leader compacts older revisions automatically.</summary>
    /// <value>
    /// Default 0, for no limit; otherwise at least one second. A revision may be kept one sixteenth longer, or more after downtime.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = StoreOptionLimits.HistoryRetentionTicksMin, AllowsZero = true, RangeText = "at least a second")]
    public TimeSpan HistoryTimeMax { get; set; }

    /// <summary>Binds <see cref="HistoryTimeMax"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(HistoryTimeMax))]
    public IConfigurationSection? HistoryTimeMaxSection { get => null; set => HistoryTimeMax = SectionParser.ReadDuration(value, HistoryTimeMax); }

    /// <summary>The minimum time between two compactions for <see cref="HistoryRevisionsMax"/> or <see cref="HistoryTimeMax"/>.</summary>
    /// <value>
    /// Default 0, which compacts as soon as a limit is exceeded. An interval lets a briefly disconnected watch resume after a burst of writes.
    /// </value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = 0)]
    public TimeSpan CompactionInterval { get; set; }

    /// <summary>Binds <see cref="CompactionInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(CompactionInterval))]
    public IConfigurationSection? CompactionIntervalSection
    {
        get => null;
        set => CompactionInterval = SectionParser.ReadDuration(value, CompactionInterval);
    }

    /// <summary>The maximum size of the history. The leader compacts the oldest revisions automatically.</summary>
    /// <value>
    /// Bytes; 0 for no limit, otherwise at least 1 MiB. The history can exceed it by about two seconds of writes. Default null, which means 256 MiB
    /// for a store that started empty without a history option or with <see cref="MemberOptionsBase.Peers"/>. It also means 256 MiB if the store has
    /// no other retention and was smaller than 64 MiB when it got its first replicated object, or was first used by Orleans or FusionCache.
    /// Otherwise, as for etcd's data, null means no limit.
    /// The default is at most half of <see cref="StoreBytesMax"/>, and that history is dropped before a write is rejected for lack of space.
    /// </value>
    [Setting(Min = 1024 * 1024, AllowsZero = true)]
    public long? HistoryBytesMax { get; set; }

    /// <summary>Enables automatic backups. The leader saves full backups, and the changes between them, to a folder or another target.</summary>
    /// <value>Default null, for no backups. <see cref="KeyValueStore.BackupStatus"/> reports their status.</value>
    /// <remarks>Without <see cref="Restore"/>, no new cluster is bootstrapped while the target holds backups or cannot be read.</remarks>
    public BackupOptions? Backup { get; set; }

    /// <summary>The backup options, unless backups are turned off.</summary>
    internal BackupOptions? EnabledBackup => Backup is { IsOff: false } ? Backup : null;

    /// <summary>Restores a state that <see cref="Backup"/> saved when a new cluster is bootstrapped. Use the same settings on all members.</summary>
    /// <value>Default null: a new cluster starts empty. A cluster that has ever held a key ignores it, so you can leave it set.</value>
    /// <remarks>
    /// A member with an empty store does not open until it has the cluster's state. If it is the leader and cannot restore, opening fails.
    /// </remarks>
    public RestoreOptions? Restore { get; set; }

    /// <summary>
    /// Encrypts the files of <see cref="Backup"/> and of <see cref="KeyValueStore.BackupAsync"/>, and decrypts them for a restore. Use the same key
    /// on all members. Keep a copy outside the cluster, because the backups cannot be restored without it.
    /// </summary>
    /// <value>Default null, for plain files; otherwise at least 32 random characters, such as the output of <c>openssl rand -hex 32</c>.</value>
    public string? BackupEncryptionKey { get; set; }

    /// <summary>The old key, while you rotate <see cref="BackupEncryptionKey"/>. It only decrypts.</summary>
    /// <value>Default null. To turn encryption off, set only this key.</value>
    public string? PreviousBackupEncryptionKey { get; set; }

    /// <summary>
    /// The clock for leases and locks, for use in tests. Advancing it expires leases, while Raft elections and request timeouts still use
    /// <see cref="MemberOptionsBase.TimeProvider"/>. Give all members of a cluster the same instance.
    /// </summary>
    /// <value>
    /// Default null, which uses <see cref="MemberOptionsBase.TimeProvider"/>. If that is not set either, a .NET host uses the one in the
    /// application's services, if any.
    /// </value>
    public TimeProvider? LeaseTimeProvider { get; set; }
}
