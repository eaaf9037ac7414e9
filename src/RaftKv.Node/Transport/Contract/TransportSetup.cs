using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The arguments for opening a custom transport (<see cref="MemberOptionsBase.OpenTransport"/>).</summary>
public sealed class TransportSetup
{
    /// <summary>This member's ID.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The cluster's name. Messages from other clusters must not reach the <see cref="Receiver"/>.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The log formats that this build supports. Report them to the peers, for their <see cref="ITransport.PeerFormats"/>.</summary>
    public required LogFormatRange Formats { get; init; }

    /// <summary>The members from the options, with their addresses. <see cref="ITransport.UpdatePeers"/> reports later changes.</summary>
    public required IReadOnlyDictionary<NodeId, EndPoint> Members { get; init; }

    /// <summary>Receives incoming messages. It is ready for use immediately.</summary>
    public required ITransportReceiver Receiver { get; init; }

    /// <summary>Opens this member's snapshots, for peers that call <see cref="ITransport.FetchSnapshot"/>.</summary>
    public required ISnapshotSource Snapshots { get; init; }

    /// <summary>The node's clock.</summary>
    public required TimeProvider Time { get; init; }
}
