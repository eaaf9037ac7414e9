using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>A node's description of itself, sent in a probe and in its response.</summary>
internal sealed record PeerDiscoveryReport
{
    public required NodeId Node { get; init; }

    /// <summary>The node's incarnation.</summary>
    public required long Incarnation { get; init; }

    /// <summary>A random number for each process. It distinguishes a node's own response from that of a copy of its directory.</summary>
    public required long ProcessRunId { get; init; }

    public required LogFormatRange SupportedFormats { get; init; }

    /// <summary>The node's address. May be empty until the connection that carries the report determines the local address.</summary>
    public string AdvertisedAddress { get; init; } = "";

    /// <summary>Whether the node has a cluster's log or knows a leader.</summary>
    public bool HasCluster { get; init; }

    /// <summary>The identity of that cluster, or 0 if the node knows none.</summary>
    public long ClusterIdentity { get; init; }

    public LogPosition LastLogPosition { get; init; }

    public NodeId Leader { get; init; }

    /// <summary>Empty if unknown, or if the node is the leader.</summary>
    public string LeaderAddress { get; init; } = "";

    /// <summary>The leader that the node asks to add it, if any. Ignored if the node is already a member.</summary>
    public NodeId JoinRequestTarget { get; init; }

    /// <summary>Whether the node may be an initial member.</summary>
    public bool MayBootstrap { get; init; }

    /// <summary>Why no node that knows this one may bootstrap a cluster now. Empty if there is no objection.</summary>
    public string BootstrapVetoReason { get; init; } = "";

    /// <summary>The bootstrap proposal that the node is durably bound to, as the first entry of the future log. Null if there is none.</summary>
    public Configuration? BootstrapProposal { get; init; }

    /// <summary>
    /// For an empty node: whether <see cref="BootstrapProposal"/> is not its own binding, but a proposal that an initial member has already
    /// bootstrapped with. That member may be gone.
    /// </summary>
    public bool IsProposalBootstrapped { get; init; }

    /// <summary>For an empty node: the addresses that it knows first-hand.</summary>
    public IReadOnlyList<string> KnownAddresses { get; init; } = [];

    /// <inheritdoc cref="ProbeDiscoveryInfo"/>
    public ProbeDiscoveryInfo? DiscoveryInfo { get; init; }

    /// <summary>The node's zone, or null. Like the ordinal, it is sent only together with <see cref="DiscoveryInfo"/>.</summary>
    public string? Zone { get; init; }

    /// <inheritdoc cref="Driver.NodeDriverOptions.PodOrdinal"/>
    public int? PodOrdinal { get; init; }

    /// <summary>The node's committed voters, or null. It is sent only together with <see cref="DiscoveryInfo"/>.</summary>
    public SplitBrainNotice? SplitBrainNotice { get; init; }

    /// <summary>Whether a configuration has this node, with this incarnation, as a voter.</summary>
    public bool IsVoterIn(Configuration configuration) => configuration.IsVoter(Node) && configuration.IncarnationOf(Node) == Incarnation;
}
