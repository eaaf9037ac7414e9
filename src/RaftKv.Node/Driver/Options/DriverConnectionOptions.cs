using RaftKv.Node.Links;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>What the transport and its handshakes tell a driver about the other members.</summary>
internal sealed class DriverConnectionOptions
{
    /// <summary>Whether the member's settings give it no way to connect to other members.</summary>
    public bool IsStandalone { get; init; }

    /// <summary>Whether other groups share the member's directory and connections, so that advice must not harm them.</summary>
    public bool SharesHost { get; init; }

    /// <summary>Measures the host's links. Null for a driver without a host.</summary>
    public LinkMonitor? Links { get; init; }

    /// <summary>Whether the host had forgotten the group when the driver was created. Only a leader can then make it a member again.</summary>
    public bool WasForgotten { get; init; }

    /// <summary>Returns the members that have reported in a handshake, since the last call, that they have the group's data.</summary>
    public Func<IReadOnlyCollection<NodeId>>? TakeMembersWithData { get; init; }

    /// <summary>
    /// Returns whether a member's address accepts connections, but the member has not yet reported whether it has the group's data.
    /// </summary>
    public Func<NodeId, bool>? IsAwaitingHasDataReport { get; init; }

    /// <summary>Whether a node's messages may come from a process without <c>LeaseReads</c>. They must then not renew the leader's lease.</summary>
    public Func<NodeId, bool>? MayLackLeaseReads { get; init; }

    /// <summary>Called with the sender and the configuration of a received entry or snapshot, before that is written.</summary>
    public Action<NodeId, Configuration>? BeforeStoringConfiguration { get; init; }

    /// <summary>Whether a configuration dates from before the cluster was forced. A member with this ID in it is not this member.</summary>
    public Func<Configuration, bool> IsInherited { get; init; } = static _ => false;
}
