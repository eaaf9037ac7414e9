using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Hosting;

/// <summary>How the store of an application is set up: by configuration, section <c>RaftKv</c>, and by code, which has the last word.</summary>
/// <remarks>
/// In a configuration each option is a key of the same name. All are checked when the application starts; the message names the key of each mistake
/// and what to write there. What follows from them is the store's <see cref="KeyValueStoreOptions"/>.
/// </remarks>
public sealed class RaftKvOptions
{
    private static readonly KeyValueStoreOptions Defaults = new();

    /// <summary>The directory with this member's identity, log and store; created when absent.</summary>
    /// <value>
    /// Default <c>data/CLUSTER-NUMBER</c>, such as <c>data/raftkv-1</c>, which it is with <see cref="Peers"/> too. What is not an absolute path
    /// begins at the application's content root. In a container it should be a volume that outlives the container.
    /// </value>
    public string? DataDirectory { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.LogDirectory"/>
    /// <value>Default none: the log is in the data directory. What is not an absolute path begins at the application's content root.</value>
    public string? LogDirectory { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.OpenLog"/>
    public Func<string, ILogStore>? OpenLog { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.ClusterId"/>
    /// <value>1 to 64 printable ASCII characters without spaces; default <c>raftkv</c>, or the key of a store that has one.</value>
    public string? ClusterId { get; set; }

    /// <summary>This member's number within the cluster.</summary>
    /// <value>
    /// 1 or more. Default 0: that of the member in <see cref="Members"/> whose host is called as this machine is, as in a StatefulSet of Kubernetes;
    /// without members 1. Not set with <see cref="Peers"/>.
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

    /// <summary>Every voting member with its number and address, this one included; the same on all members.</summary>
    /// <value>
    /// Default none: this member is the only one. Else for example <c>1=orders-0.orders:7001,2=orders-1.orders:7001,3=orders-2.orders:7001</c>; in a
    /// configuration also a section with the numbers as keys.
    /// </value>
    /// <remarks>
    /// Names are looked up again for each new connection. After the cluster was founded this stays the founding list; later members are added while
    /// it runs (<see cref="KeyValueStore.Members"/>).
    /// </remarks>
    public string? Members { get; set; }

    /// <summary>Where the other members reach this one: an IP address with a port.</summary>
    /// <value>
    /// Default: where <see cref="Members"/> has this member; on all addresses of the machine if that is a name other than <c>localhost</c>. A sole
    /// member listens nowhere.
    /// </value>
    public string? Listen { get; set; }

    /// <summary>More addresses to listen on, in addition to <see cref="Listen"/> or <see cref="ListenSocket"/>.</summary>
    /// <value>Default none. IP addresses with ports, separated by commas; in a configuration also an array.</value>
    public string? AlsoListen { get; set; }

    /// <summary>A bound socket to listen on instead of <see cref="Listen"/>; only by code. The store closes it.</summary>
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

    /// <summary>This member's certificate, a PEM file, for connections between members that are secured by TLS. Read again when it changes.</summary>
    /// <value>Default null: no TLS. Else <see cref="CertificateKeyFile"/> and <see cref="TrustedRootsFile"/> are needed too.</value>
    public string? CertificateFile { get; set; }

    /// <summary>The private key of <see cref="CertificateFile"/>, a PEM file that is not encrypted.</summary>
    public string? CertificateKeyFile { get; set; }

    /// <summary>The roots that members' certificates must come from, a PEM file.</summary>
    public string? TrustedRootsFile { get; set; }

    /// <summary>
    /// Whether opening the store is tried again when it fails, once a second, while the application runs without it. What is asked of the store
    /// meanwhile fails with the reason.
    /// </summary>
    /// <value>
    /// Default false: the failure ends the hosted service, and with it the application, unless that is told otherwise by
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
    /// <value>Default none. In a configuration a section, such as <c>RaftKv:Backup:Folder</c>. The folder begins at the content root.</value>
    public BackupOptions? Backup { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Restore"/>
    /// <value>Default none. In a configuration a section, such as <c>RaftKv:Restore:Folder</c>. The folder begins at the content root.</value>
    public RestoreOptions? Restore { get; set; }

    /// <summary>For tests: whether the store is alone and in memory, whatever is set for directories, members and addresses.</summary>
    /// <value>Default false. When true all data goes with the application, and any number of them can run beside each other.</value>
    public bool InMemory { get; set; }

    /// <summary>The directory as an object, in place of <see cref="DataDirectory"/>; only by code.</summary>
    public IStorageDirectory? Storage { get; set; }

    /// <summary>The certificates as an object, in place of the files; only by code.</summary>
    public ICertificateSource? Certificates { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.OpenTransport"/>
    public Func<TransportSetup, ITransport>? OpenTransport { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Connections"/>
    public IConnectionProvider? Connections { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.TimeProvider"/>
    public TimeProvider TimeProvider { get; set; } = Defaults.TimeProvider;

    /// <summary>The clock by which leases, locks and entries of the cache end; only by code.</summary>
    /// <value>Default null: <see cref="TimeProvider"/> if that is set, else the one among the application's services, if there is one.</value>
    public TimeProvider? LeaseTimeProvider { get; set; }

    /// <summary>The section that the options were read from.</summary>
    internal string Section { get; set; } = "RaftKv";

    /// <summary>A sentence for each value of the configuration that cannot be read.</summary>
    internal List<string> Unreadable { get; } = [];
}
