using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>The world of a <see cref="PeerFinder"/>: real in a node, simulated in tests. No call may call back into the finder.</summary>
internal interface IPeerPort
{
    /// <summary>The node's protocol, as of some moment.</summary>
    RaftStatus Status { get; }

    /// <summary>Whether the log or the state is being repaired, so that <see cref="Status"/> may show less than the node has.</summary>
    bool IsRepairing { get; }

    /// <summary>Whether a configuration with an identity is known to be committed.</summary>
    bool HasCommittedIdentity { get; }

    /// <summary>The node's disk identity.</summary>
    long Disk { get; }

    /// <summary>Whether a connection to a peer stands.</summary>
    bool IsConnected(NodeId peer);

    /// <summary>Asks discovery. Ends with <see cref="PeerFinder.Found"/>.</summary>
    void LookUp();

    /// <summary>Probes an address. Ends with <see cref="PeerFinder.Answered"/> or <see cref="PeerFinder.Unanswered"/>.</summary>
    void Ask(string address, PeerReport question);

    /// <summary>Writes a report with its founding in the place of the last one; durable on return.</summary>
    void Bind(PeerReport own);

    /// <summary>Begins an empty log with the founding.</summary>
    void Bootstrap(Configuration founding);

    /// <summary>Asks the own driver for a change. Ends with <see cref="PeerFinder.ChangeEnded"/>.</summary>
    void Change(MembershipChange change);

    /// <summary>Replaces the peers of the transport.</summary>
    void Connect(IReadOnlyDictionary<NodeId, string> peers);

    /// <summary>Writes a line to the log.</summary>
    void Tell(DiscoveryEvent happening, string sentence);

    /// <summary>Probes have shown two nodes of different clusters. Called for each probe that shows it.</summary>
    void ReportClusters(PeerReport one, PeerReport other);

    /// <summary>A probe has shown another process with this node's number. Called for each probe that shows it.</summary>
    void ReportDuplicate(PeerReport other);
}
