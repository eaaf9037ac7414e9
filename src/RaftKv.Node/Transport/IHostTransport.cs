using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>What a host needs from its transport besides sending. The defaults fit a transport without connections.</summary>
internal interface IHostTransport : ITransport
{
    /// <summary>Whether the member has no network at all.</summary>
    bool IsStandalone => false;

    /// <summary>The size of the messages that are queued for all peers, in bytes.</summary>
    long QueuedBytes => 0;

    /// <summary>Sends membership requests to other members. Null if the transport cannot.</summary>
    IMembershipForwarder? MembershipForwarder => null;

    /// <summary>Sends and serves discovery probes. Null if the transport cannot.</summary>
    DiscoveryProbeProtocol? ProbeProtocol => null;

    /// <summary>Begins to connect, and to accept what others send.</summary>
    void Start()
    {
    }

    /// <summary>Called at each tick of the host, by one thread at a time.</summary>
    void Tick()
    {
    }

    /// <summary>Keeps connections open to these peers only. Others are connected while there is something to send to them.</summary>
    void SetAlwaysConnectedPeers(IReadOnlyCollection<NodeId> peers)
    {
    }

    /// <summary>Sends a copy of a datagram on the urgent connection, if the main one is backed up. Only then is the copy encoded.</summary>
    void SendUrgentCopy(NodeId to, GroupId group, Func<ReadOnlyMemory<byte>> encodeDatagram)
    {
    }

    /// <summary>Returns how long data waits on the main connection to a peer, or zero unless that is backed up.</summary>
    TimeSpan BacklogDelayTo(NodeId peer) => TimeSpan.Zero;

    /// <summary>Describes which peers are unreachable and why. Empty if all are reachable.</summary>
    string DescribeUnreachablePeers() => "";

    /// <inheritdoc cref="Driver.IDriverHost.MayLackLeaseReads"/>
    bool MayLackLeaseReads(NodeId node) => false;
}
