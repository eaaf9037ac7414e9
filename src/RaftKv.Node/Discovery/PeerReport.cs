using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>What a node says of itself in a probe, as question and as answer.</summary>
internal sealed record PeerReport
{
    public required NodeId Node { get; init; }

    /// <summary>Its disk identity.</summary>
    public required long Disk { get; init; }

    /// <summary>Drawn by each process: tells a node's own answer from that of a copy of its directory.</summary>
    public required long Run { get; init; }

    public required LogFormatRange Formats { get; init; }

    /// <summary>Where it listens. Empty until the connection that carries the report shows which of the machine's addresses that is.</summary>
    public string Address { get; init; } = "";

    /// <summary>Whether it has anything of a cluster: a log, or a leader.</summary>
    public bool HasCluster { get; init; }

    /// <summary>The identity of that cluster; 0 when it knows none.</summary>
    public long Cluster { get; init; }

    public LogPosition Last { get; init; }

    public NodeId Leader { get; init; }

    /// <summary>Empty when it is not known, and when the node leads itself.</summary>
    public string LeaderAddress { get; init; } = "";

    /// <summary>The leader by whom it wants to be added, unless it is a member; nobody for none.</summary>
    public NodeId Joins { get; init; }

    /// <summary>Whether it may be a founder.</summary>
    public bool MayFound { get; init; }

    /// <summary>Why nobody who knows this node may found a cluster now, in words; empty when it has no objection.</summary>
    public string Objection { get; init; } = "";

    /// <summary>The founding to which it is bound durably, as the first entry of the log to be; null for none.</summary>
    public Configuration? Founding { get; init; }

    /// <summary>Of an empty node: whether <see cref="Founding"/> is instead one whose log it has seen begun, by a founder that may be gone.</summary>
    public bool HasSeenBegun { get; init; }

    /// <summary>Of an empty node, the addresses that it knows at first hand.</summary>
    public IReadOnlyList<string> Known { get; init; } = [];

    /// <inheritdoc cref="ProbeRoute"/>
    public ProbeRoute? Route { get; init; }

    /// <summary>Whether a configuration has this node, with this very disk, as a voter.</summary>
    public bool VotesIn(Configuration configuration) => configuration.IsVoter(Node) && configuration.IncarnationOf(Node) == Disk;
}
