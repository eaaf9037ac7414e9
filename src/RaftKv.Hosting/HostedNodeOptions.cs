using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Hosting;

/// <summary>The settings of <c>AddRaftNode</c>. They come from the configuration section <c>RaftNode</c>, and code can override them.</summary>
/// <remarks>They are written and validated like <see cref="RaftKvOptions"/>, and are then converted to <see cref="RaftNodeOptions"/>.</remarks>
public sealed class HostedNodeOptions
{
    internal const string SectionName = "RaftNode";

    private static readonly RaftNodeOptions Defaults = new();

    /// <summary>The directory for this member's identity, log and state. It is created if necessary.</summary>
    /// <value>
    /// Default <c>data/nodes/CLUSTER-NUMBER</c>, such as <c>data/nodes/raftnode-1</c>. A relative path starts at the application's content root.
    /// </value>
    public string? DataDirectory { get; set; }

    /// <inheritdoc cref="RaftKvOptions.LogDirectory"/>
    public string? LogDirectory { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.OpenLog"/>
    public Func<string, ILogStore>? OpenLog { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.ClusterId"/>
    /// <value>1 to 64 printable ASCII characters without spaces; default <c>raftnode</c>. No store of the application may have that name.</value>
    public string? ClusterId { get; set; } = "raftnode";

    /// <inheritdoc cref="RaftKvOptions.NodeId"/>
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

    /// <inheritdoc cref="RaftKvOptions.Members"/>
    /// <remarks>The list only bootstraps the cluster. Add later members at run time, with <see cref="RaftNode.Members"/>.</remarks>
    public string? Members { get; set; }

    /// <inheritdoc cref="RaftKvOptions.Listen"/>
    public string? Listen { get; set; }

    /// <inheritdoc cref="RaftKvOptions.AlsoListen"/>
    public string? AlsoListen { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.ListenSocket"/>
    public Socket? ListenSocket { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.AlternativeAddresses"/>
    public Func<EndPoint, IEnumerable<EndPoint>>? AlternativeAddresses { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.JoinsExisting"/>
    public bool JoinsExisting { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.JoinThrough"/>
    public string? JoinThrough { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Address"/>
    public string? Address { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.SharedSecret"/>
    public string? SharedSecret { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.PreviousSharedSecret"/>
    public string? PreviousSharedSecret { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.AllowsUnauthenticatedMembers"/>
    public bool AllowsUnauthenticatedMembers { get; set; }

    /// <inheritdoc cref="RaftKvOptions.CertificateFile"/>
    public string? CertificateFile { get; set; }

    /// <inheritdoc cref="RaftKvOptions.CertificateKeyFile"/>
    public string? CertificateKeyFile { get; set; }

    /// <inheritdoc cref="RaftKvOptions.TrustedRootsFile"/>
    public string? TrustedRootsFile { get; set; }

    /// <summary>Whether the application keeps running if the node cannot be opened. Opening is then retried every second.</summary>
    /// <inheritdoc cref="RaftKvOptions.KeepsTrying"/>
    public bool KeepsTrying { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.TickInterval"/>
    public TimeSpan TickInterval { get; set; } = Defaults.TickInterval;

    /// <inheritdoc cref="RaftNodeOptions.ElectionDelayTicks"/>
    public int ElectionDelayTicks { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.LeaseReads"/>
    public bool LeaseReads { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.RequestTimeout"/>
    public TimeSpan RequestTimeout { get; set; } = Defaults.RequestTimeout;

    /// <inheritdoc cref="RaftNodeOptions.StopTimeout"/>
    public TimeSpan StopTimeout { get; set; } = Defaults.StopTimeout;

    /// <inheritdoc cref="RaftNodeOptions.MemoryBytesMax"/>
    public long MemoryBytesMax { get; set; } = Defaults.MemoryBytesMax;

    /// <inheritdoc cref="RaftNodeOptions.LogBytesKeptMax"/>
    public long LogBytesKeptMax { get; set; } = Defaults.LogBytesKeptMax;

    /// <inheritdoc cref="RaftNodeOptions.LogSegmentBytes"/>
    public long LogSegmentBytes { get; set; } = Defaults.LogSegmentBytes;

    /// <inheritdoc cref="RaftNodeOptions.ActivatesFormats"/>
    public bool ActivatesFormats { get; set; } = Defaults.ActivatesFormats;

    /// <inheritdoc cref="RaftNodeOptions.ReplaceVoterAfter"/>
    public TimeSpan ReplaceVoterAfter { get; set; } = Defaults.ReplaceVoterAfter;

    /// <inheritdoc cref="RaftNodeOptions.RemoveMemberAfter"/>
    public TimeSpan RemoveMemberAfter { get; set; } = Defaults.RemoveMemberAfter;

    /// <inheritdoc cref="RaftNodeOptions.AttestationInterval"/>
    public TimeSpan AttestationInterval { get; set; } = Defaults.AttestationInterval;

    /// <inheritdoc cref="RaftKvOptions.InMemory"/>
    public bool InMemory { get; set; }

    /// <inheritdoc cref="RaftKvOptions.Storage"/>
    public IStorageDirectory? Storage { get; set; }

    /// <inheritdoc cref="RaftKvOptions.Certificates"/>
    public ICertificateSource? Certificates { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.OpenTransport"/>
    public Func<TransportSetup, ITransport>? OpenTransport { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Connections"/>
    public IConnectionProvider? Connections { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.TimeProvider"/>
    public TimeProvider TimeProvider { get; set; } = Defaults.TimeProvider;

    /// <inheritdoc cref="RaftNodeOptions.ElectionTicks"/>
    public int ElectionTicks { get; set; } = Defaults.ElectionTicks;

    /// <inheritdoc cref="RaftNodeOptions.HeartbeatTicks"/>
    public int HeartbeatTicks { get; set; } = Defaults.HeartbeatTicks;

    /// <inheritdoc cref="RaftNodeOptions.QuiesceTicks"/>
    public int QuiesceTicks { get; set; } = Defaults.QuiesceTicks;

    /// <inheritdoc cref="RaftNodeOptions.PayloadBytesMax"/>
    public int PayloadBytesMax { get; set; } = Defaults.PayloadBytesMax;

    /// <inheritdoc cref="RaftNodeOptions.PendingProposalsMax"/>
    public int PendingProposalsMax { get; set; } = Defaults.PendingProposalsMax;

    /// <inheritdoc cref="RaftNodeOptions.PendingReadsMax"/>
    public int PendingReadsMax { get; set; } = Defaults.PendingReadsMax;

    /// <inheritdoc cref="RaftNodeOptions.CatchUpBytesPerSecond"/>
    public long CatchUpBytesPerSecond { get; set; } = Defaults.CatchUpBytesPerSecond;

    /// <inheritdoc cref="RaftNodeOptions.FormatMin"/>
    public int FormatMin { get; set; } = Defaults.FormatMin;

    /// <inheritdoc cref="RaftNodeOptions.FormatMax"/>
    public int FormatMax { get; set; } = Defaults.FormatMax;

    /// <inheritdoc cref="RaftKvOptions.ParseErrors"/>
    internal List<string> ParseErrors { get; } = [];

    /// <inheritdoc cref="RaftKvOptions.EmptySettings"/>
    internal HashSet<string> EmptySettings { get; } = new(StringComparer.OrdinalIgnoreCase);
}
