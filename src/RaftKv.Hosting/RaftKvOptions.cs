using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Hosting;

/// <summary>The settings of an application's store. They come from the configuration section <c>RaftKv</c>, and code can override them.</summary>
/// <remarks>
/// Each option is a configuration key with the same name. The options are validated at startup, and each error includes the key and the expected
/// value. They are then converted to <see cref="KeyValueStoreOptions"/>.
/// </remarks>
public sealed class RaftKvOptions
{
    private static readonly KeyValueStoreOptions Defaults = new();

    /// <summary>The directory for this member's identity, log and store. It is created if necessary.</summary>
    /// <value>
    /// Default <c>data/CLUSTER-NUMBER</c>, such as <c>data/raftkv-1</c>, also with <see cref="Peers"/>. A relative path starts at the application's
    /// content root. A default directory is created only if the working directory is the folder of the program, its project or its source file, or
    /// the application has chosen its content root. In production, use an absolute path on a persistent volume.
    /// </value>
    public string? DataDirectory { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.LogDirectory"/>
    /// <value>By default, the log is in the data directory. A relative path starts at the application's content root.</value>
    public string? LogDirectory { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.OpenLog"/>
    public Func<string, ILogStore>? OpenLog { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.ClusterId"/>
    /// <value>1 to 64 printable ASCII characters without spaces; default <c>raftkv</c>, or the key of a store that has one.</value>
    public string? ClusterId { get; set; }

    /// <summary>This member's ID in the cluster.</summary>
    /// <value>
    /// 1 or more. Default 0, which selects the entry in <see cref="Members"/> that has this machine's host name, as in a Kubernetes StatefulSet.
    /// Without members, the ID is 1. Do not set it with <see cref="Peers"/>.
    /// </value>
    public long NodeId { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Peers"/>
    public string? Peers { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.PeerSource"/>
    public IPeerSource? PeerSource { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Voters"/>
    public int Voters { get; set; } = Defaults.Voters;

    /// <inheritdoc cref="RaftNodeOptions.Zone"/>
    public string? Zone { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.MayFound"/>
    public bool MayFound { get; set; } = Defaults.MayFound;

    /// <summary>The ID and address of every voter, including this member. Use the same list on all members.</summary>
    /// <value>
    /// By default, the cluster has one member. Example: <c>1=orders-0.orders:7001,2=orders-1.orders:7001,3=orders-2.orders:7001</c>. In
    /// configuration, you can also use a section whose keys are the IDs.
    /// </value>
    /// <remarks>
    /// Host names are resolved for each new connection. The list only bootstraps the cluster. Add later members at run time, with
    /// <see cref="KeyValueStore.Members"/>.
    /// </remarks>
    public string? Members { get; set; }

    /// <summary>The IP address and port on which this member listens for the other members.</summary>
    /// <value>
    /// By default, this member's address in <see cref="Members"/>. If that is a host name other than <c>localhost</c>, the member listens on all
    /// addresses. A single member does not listen.
    /// </value>
    public string? Listen { get; set; }

    /// <summary>More addresses to listen on, in addition to <see cref="Listen"/> or <see cref="ListenSocket"/>.</summary>
    /// <value>Default none. IP addresses with ports, separated by commas; in a configuration also an array.</value>
    public string? AlsoListen { get; set; }

    /// <summary>A bound socket to listen on instead of <see cref="Listen"/>. It can be set only in code. The store closes it.</summary>
    public Socket? ListenSocket { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.AlternativeAddresses"/>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.JoinsExisting"/>
    public bool JoinsExisting { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.JoinThrough"/>
    public string? JoinThrough { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Address"/>
    public string? Address { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.SharedSecret"/>
    public string? SharedSecret { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.AllowsUnauthenticatedMembers"/>
    public bool AllowsUnauthenticatedMembers { get; set; }

    /// <summary>A PEM file with this member's certificate, for TLS between members. It is reloaded when it changes.</summary>
    /// <value>
    /// Default null, for no certificate. If it is set, <see cref="CertificateKeyFile"/> and <see cref="TrustedRootsFile"/> are required.
    /// </value>
    public string? CertificateFile { get; set; }

    /// <summary>A PEM file with the unencrypted private key of <see cref="CertificateFile"/>.</summary>
    public string? CertificateKeyFile { get; set; }

    /// <summary>A PEM file with the CA certificates that the members' certificates are verified against.</summary>
    public string? TrustedRootsFile { get; set; }

    /// <summary>
    /// Whether the application keeps running if the store cannot be opened. Opening is then retried every second, and requests fail with the reason
    /// in the meantime.
    /// </summary>
    /// <value>
    /// Default false: the failure stops the application, unless you change
    /// <see cref="Microsoft.Extensions.Hosting.HostOptions.BackgroundServiceExceptionBehavior"/>.
    /// </value>
    public bool KeepsTrying { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.TickInterval"/>
    public TimeSpan TickInterval { get; set; } = Defaults.TickInterval;

    /// <inheritdoc cref="KeyValueStoreOptions.ElectionDelayTicks"/>
    public int ElectionDelayTicks { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.LeaseReads"/>
    public bool LeaseReads { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.RequestTimeout"/>
    public TimeSpan RequestTimeout { get; set; } = Defaults.RequestTimeout;

    /// <inheritdoc cref="KeyValueStoreOptions.StopTimeout"/>
    public TimeSpan StopTimeout { get; set; } = Defaults.StopTimeout;

    /// <inheritdoc cref="KeyValueStoreOptions.KeyBytesMax"/>
    public int KeyBytesMax { get; set; } = Defaults.KeyBytesMax;

    /// <inheritdoc cref="KeyValueStoreOptions.RequestBytesMax"/>
    public int RequestBytesMax { get; set; } = Defaults.RequestBytesMax;

    /// <inheritdoc cref="KeyValueStoreOptions.TransactionOperationsMax"/>
    public int TransactionOperationsMax { get; set; } = Defaults.TransactionOperationsMax;

    /// <inheritdoc cref="KeyValueStoreOptions.MemoryBudgetBytes"/>
    public long MemoryBudgetBytes { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.MemoryBytesMax"/>
    public long MemoryBytesMax { get; set; } = Defaults.MemoryBytesMax;

    /// <inheritdoc cref="KeyValueStoreOptions.CacheBytes"/>
    public long CacheBytes { get; set; } = Defaults.CacheBytes;

    /// <inheritdoc cref="KeyValueStoreOptions.WatchCacheBytes"/>
    public long WatchCacheBytes { get; set; } = Defaults.WatchCacheBytes;

    /// <inheritdoc cref="KeyValueStoreOptions.CheckpointBytes"/>
    public long CheckpointBytes { get; set; } = Defaults.CheckpointBytes;

    /// <inheritdoc cref="KeyValueStoreOptions.StoreBytesMax"/>
    public long StoreBytesMax { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.AlarmsStay"/>
    public bool AlarmsStay { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.ServesOperators"/>
    public bool ServesOperators { get; set; } = Defaults.ServesOperators;

    /// <inheritdoc cref="KeyValueStoreOptions.HistoryRevisionsMax"/>
    public long HistoryRevisionsMax { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.HistoryTimeMax"/>
    public TimeSpan HistoryTimeMax { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.CompactionInterval"/>
    public TimeSpan CompactionInterval { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.HistoryBytesMax"/>
    public long? HistoryBytesMax { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.LogBytesKeptMax"/>
    public long LogBytesKeptMax { get; set; } = Defaults.LogBytesKeptMax;

    /// <inheritdoc cref="KeyValueStoreOptions.LogSegmentBytes"/>
    public long LogSegmentBytes { get; set; } = Defaults.LogSegmentBytes;

    /// <inheritdoc cref="KeyValueStoreOptions.ActivatesFormats"/>
    public bool ActivatesFormats { get; set; } = Defaults.ActivatesFormats;

    /// <inheritdoc cref="KeyValueStoreOptions.ReplaceVoterAfter"/>
    public TimeSpan ReplaceVoterAfter { get; set; } = Defaults.ReplaceVoterAfter;

    /// <inheritdoc cref="KeyValueStoreOptions.RemoveMemberAfter"/>
    public TimeSpan RemoveMemberAfter { get; set; } = Defaults.RemoveMemberAfter;

    /// <inheritdoc cref="KeyValueStoreOptions.AttestationInterval"/>
    public TimeSpan AttestationInterval { get; set; } = Defaults.AttestationInterval;

    /// <inheritdoc cref="KeyValueStoreOptions.Backup"/>
    /// <value>
    /// Default null. In configuration, it is a section, as in <c>RaftKv:Backup:Folder</c>. A relative folder starts at the content root.
    /// </value>
    public BackupOptions? Backup { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Restore"/>
    /// <value>
    /// Default null. In configuration, it is a section, as in <c>RaftKv:Restore:Folder</c>. A relative folder starts at the content root.
    /// </value>
    public RestoreOptions? Restore { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.BackupEncryptionKey"/>
    public string? BackupEncryptionKey { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.PreviousBackupEncryptionKey"/>
    public string? PreviousBackupEncryptionKey { get; set; }

    /// <summary>Whether to run a single member in memory, for tests. The settings for directories, members and addresses are then ignored.</summary>
    /// <value>Default false. If true, all data is lost when the application stops, and any number of instances can run in parallel.</value>
    public bool InMemory { get; set; }

    /// <summary>Whether this replica starts no scheduled jobs, queue handlers and leader services, as in a restore drill.</summary>
    /// <value>Default false. The configuration key <c>RaftKv:SuspendBackgroundWork</c> also applies to clients and to stores with a key.</value>
    public bool SuspendBackgroundWork { get; set; }

    /// <summary>A storage directory to use instead of <see cref="DataDirectory"/>. It can be set only in code.</summary>
    public IStorageDirectory? Storage { get; set; }

    /// <summary>A certificate source to use instead of the certificate files. It can be set only in code.</summary>
    public ICertificateSource? Certificates { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.OpenTransport"/>
    public Func<TransportSetup, ITransport>? OpenTransport { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Connections"/>
    public IConnectionProvider? Connections { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.TimeProvider"/>
    public TimeProvider TimeProvider { get; set; } = Defaults.TimeProvider;

    /// <summary>The clock by which leases, locks and cache entries expire. It can be set only in code.</summary>
    /// <value>Default null, which uses <see cref="TimeProvider"/> if it is set, and otherwise the one in the application's services, if any.</value>
    public TimeProvider? LeaseTimeProvider { get; set; }

    /// <summary>The section that the options were read from.</summary>
    internal string SectionPath { get; set; } = "RaftKv";

    /// <summary>The folder that contains the default data directories.</summary>
    internal string DefaultDirectoryParent { get; init; } = "data";

    /// <summary>One error message for each configuration value that could not be read.</summary>
    internal List<string> ParseErrors { get; } = [];

    /// <summary>The configuration keys whose value is empty. Their options have their defaults.</summary>
    internal HashSet<string> EmptySettings { get; } = new(StringComparer.OrdinalIgnoreCase);
}
