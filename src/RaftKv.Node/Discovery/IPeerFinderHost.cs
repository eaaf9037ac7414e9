using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// The environment of a <see cref="PeerFinder"/>, which is real in a node and simulated in tests. No method may call back into the finder.
/// </summary>
internal interface IPeerFinderHost
{
    /// <summary>A recent Raft status of the node.</summary>
    RaftStatus Status { get; }

    /// <summary>Whether the log or the state is being repaired, so that <see cref="Status"/> may show less than the node has.</summary>
    bool IsRepairingStorage { get; }

    /// <summary>Whether a configuration with an identity is known to be committed.</summary>
    bool IsClusterIdentityCommitted { get; }

    /// <summary>If a configuration dates from before the cluster was forced, returns the cluster's identity, or 0 if that is unknown.</summary>
    long? FindIdentityOverride(Configuration configuration) => null;

    /// <summary>The node's incarnation.</summary>
    long Incarnation { get; }

    /// <summary>Whether a connection to a peer is open.</summary>
    bool IsConnected(NodeId peer);

    /// <summary>Starts a discovery lookup, which ends with <see cref="PeerFinder.OnLookupCompleted"/>.</summary>
    void StartDiscoveryLookup();

    /// <summary>Probes an address. Ends with <see cref="PeerFinder.OnProbeResponse"/> or <see cref="PeerFinder.OnProbeFailed"/>.</summary>
    void SendProbe(string address, PeerDiscoveryReport request);

    /// <summary>Durably stores a report with its bootstrap proposal, replacing the previous one.</summary>
    void PersistProposalBinding(PeerDiscoveryReport report);

    /// <summary>Starts an empty log with the agreed configuration.</summary>
    void Bootstrap(Configuration proposal);

    /// <summary>Submits a membership change to the local driver. Ends with <see cref="PeerFinder.OnMembershipChangeCompleted"/>.</summary>
    void SubmitMembershipChange(MembershipChange change);

    /// <summary>Replaces the peers of the transport.</summary>
    void SetTransportPeers(IReadOnlyDictionary<NodeId, string> peers);

    /// <summary>Writes a line to the log.</summary>
    void Log(DiscoveryLogKind kind, string message);

    /// <summary>Probes have shown two nodes of different clusters. Called for each probe that shows it.</summary>
    void ReportClusterMismatch(PeerDiscoveryReport first, PeerDiscoveryReport other);

    /// <summary>A probe has shown another process with this node's ID. Called for each probe that shows it.</summary>
    void ReportDuplicateNodeId(PeerDiscoveryReport other);
}
