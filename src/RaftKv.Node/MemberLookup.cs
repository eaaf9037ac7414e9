using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Queries a running cluster on behalf of a node that has not started yet.</summary>
internal static class MemberLookup
{
    /// <summary>Finds the ID of the member at an address. Use this to start a node that was added by its address.</summary>
    /// <param name="clusterId">The cluster's name.</param>
    /// <param name="through">The address of any running member.</param>
    /// <param name="address">The address to look up, as it was given when the member was added.</param>
    /// <param name="certificates">The certificates for connections between members, or null if the cluster has none.</param>
    /// <param name="cancellationToken">Cancels the lookup.</param>
    /// <returns>The member's ID, or null if no member has that address.</returns>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.InvalidOptions"/>: the member belongs to a cluster with another name. <see cref="RaftKvError.Timeout"/>: the request
    /// failed; see the message.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public static async Task<NodeId?> FindAsync(
        string clusterId, EndPoint through, EndPoint address, ICertificateSource? certificates = null,
        CancellationToken cancellationToken = default)
    {
        // The transport's options require a listener, although a lookup accepts no connections.
        using Socket placeholderListener = new(SocketType.Stream, ProtocolType.Tcp);
        TcpTransportOptions options = new()
        {
            Self = new NodeId(long.MaxValue),
            ClusterId = clusterId,
            Peers = new Dictionary<NodeId, EndPoint>(),
            Listener = placeholderListener,
            Certificates = certificates,
            Seed = 0,
        };
        MembershipRequest request = new(new GroupId(0), MembershipChange.LookupByAddress(address));
        MembershipClient client = new(new PeerConnector(options, static () => ""));
        MembershipCallResult callResult = await DedicatedThreadContext
            .RunOnNewThreadAsync("RaftKv lookup", () => client.Send(NodeId.None, through, request, cancellationToken)).InPlace();
        if (callResult.Response is { } response)
            return response.Status == MembershipResponseStatus.Done ? response.Leader : null;
        throw new RaftKvException($"The lookup at {through} failed: {callResult.FailureReason}.", WriteOutcome.NotApplied)
        {
            Error = callResult.RefusalCode == HandshakeRefusalCode.WrongCluster ? RaftKvError.InvalidOptions : RaftKvError.Timeout,
        };
    }
}
