using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>What a transport of one's own is opened with (<see cref="RaftNodeOptions.OpenTransport"/>).</summary>
public sealed class TransportSetup
{
    /// <summary>This member.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The cluster. What comes from another one must not reach the <see cref="Receiver"/>.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The log formats that this build speaks; the others are to be told, for <see cref="ITransport.PeerFormats"/>.</summary>
    public required LogFormatRange Formats { get; init; }

    /// <summary>
    /// The members with their addresses, as the options name them. <see cref="ITransport.UpdatePeers"/> tells who belongs to the cluster later.
    /// </summary>
    public required IReadOnlyDictionary<NodeId, EndPoint> Members { get; init; }

    /// <summary>Takes what arrives, from now on.</summary>
    public required ITransportReceiver Receiver { get; init; }

    /// <summary>Gives this member's state, for others that ask for it by <see cref="ITransport.FetchSnapshot"/>.</summary>
    public required ISnapshotSource Snapshots { get; init; }

    /// <summary>The clock that the node goes by.</summary>
    public required TimeProvider Time { get; init; }
}
