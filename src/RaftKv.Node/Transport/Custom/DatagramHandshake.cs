using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Exchanges cluster identities and the <c>LeaseReads</c> setting over a custom transport. Datagrams can be lost and belong to no connection, so each
/// member sends a hello to each peer three times per election timeout. Thread-safe.
/// </summary>
internal sealed class DatagramHandshake(CustomTransportOptions options, ListeningClock listeningClock, Action<NodeId, ControlDatagram> send)
{
    private const byte LeaseReadsFlag = 1;

    private static readonly string UnsupportedReleaseText = HandshakeRefusal.UnsupportedRelease.Text;

    private readonly Func<bool> _hasClusterIdentity = () => options.IdentityTracker.HasClusterIdentity;

    // Replaced as a whole, by one thread at a time.
    private volatile SortedList<NodeId, DatagramPeer> _peers = [];

    public DatagramPeer? FindPeer(NodeId node) => _peers.GetValueOrDefault(node);

    public void UpdatePeers(IEnumerable<NodeId> peers) => _peers = new(peers.Where(node => node != options.Self)
        .ToDictionary(static node => node, node => FindPeer(node) ?? new DatagramPeer(options.Stamps, listeningClock, options.ElectionTimeout)));

    /// <summary>Sends a hello to every peer.</summary>
    /// <param name="connectedPeers">The transport's <see cref="ITransport.PeerFormats"/>.</param>
    public void RunRound(IReadOnlyDictionary<NodeId, LogFormatRange> connectedPeers)
    {
        foreach ((NodeId node, DatagramPeer peer) in _peers)
        {
            peer.EndRound(connectedPeers.ContainsKey(node));
            if (peer.IgnoresRequests)
                options.IdentityTracker.RecordOriginsDigest(node, identityInfo: null);
            SendHello(node, peer);
        }
    }

    /// <summary>Sends a hello to the peers that have not been sent one yet.</summary>
    public void GreetNewPeers()
    {
        foreach ((NodeId node, DatagramPeer peer) in _peers)
        {
            if (peer.IsHelloDue)
                SendHello(node, peer);
        }
    }

    /// <summary>Returns whether a node may be sent anything. After a pause it greets first, or the node would drop what follows.</summary>
    public bool PrepareToSend(NodeId to)
    {
        DatagramPeer? peer = FindPeer(to);
        if (peer is { IsHelloOverdue: true })
            SendHello(to, peer);
        return peer?.Rejection is null;
    }

    /// <summary>Whether to accept what a node has sent. A sender that is not a peer is the transport's to reject.</summary>
    public bool Accept(NodeId from)
    {
        if (FindPeer(from) is not { } peer)
            return true;
        bool isAccepted = peer.Accept(_hasClusterIdentity, out bool shouldSendHello);
        if (shouldSendHello)
            SendHello(from, peer);
        return isAccepted;
    }

    /// <summary>
    /// Whether a peer belongs to this cluster, and is rejected only for its release. Membership notices still pass, because they keep empty members
    /// on either side from bootstrapping a second cluster.
    /// </summary>
    public bool RunsUnsupportedRelease(NodeId node) => FindPeer(node)?.Rejection == UnsupportedReleaseText;

    /// <summary>Handles a hello or a welcome.</summary>
    public void OnGreeting(NodeId from, ControlDatagram greeting)
    {
        if (FindPeer(from) is not { } peer || greeting.Body.Span is not [var flags, .. var encodedIdentity]
            || !MemberIdentityInfo.TryDecode(encodedIdentity, out MemberIdentityInfo? identity))
        {
            return;
        }
        options.IdentityTracker.RecordOriginsDigest(from, identity);
        // An empty non-member is accepted, because only a membership notice can tell it that the cluster exists.
        string? rejection = options.IdentityTracker.FindClusterMismatch(from, identity, allowsEmptyNonMember: true);
        if (rejection is null && identity is { IsFromUnsupportedRelease: true })
        {
            rejection = UnsupportedReleaseText;
            if (peer.Rejection != rejection)
                NodeLog.ConnectionRefused(options.Logger, options.Self, $"member {from}", rejection);
        }
        peer.OnGreeting(greeting.Id, rejection);
        options.IdentityTracker.RecordHello(identity);
        if (greeting.Kind == ControlDatagramKind.Hello)
            SendGreeting(from, ControlDatagramKind.Welcome, greeting.Id);
        else if ((flags & LeaseReadsFlag) != 0)
            peer.ConfirmLeaseReads(greeting.ReceiverStamp);
    }

    /// <summary>Describes which peers are unreachable and why. Empty if all are reachable.</summary>
    public string DescribeUnreachablePeers() => string.Join(' ', _peers
        .Where(static pair => pair.Value is { Rejection: not null } or { IsSilent: true, DropsDatagrams: false })
        .Select(static pair => $"Member {pair.Key} cannot be reached: {pair.Value.Rejection ?? "it does not respond"}."));

    private void SendHello(NodeId to, DatagramPeer peer)
    {
        peer.IsHelloDue = false;
        SendGreeting(to, ControlDatagramKind.Hello, receiverStamp: 0);
        peer.OnHelloSent();
    }

    private void SendGreeting(NodeId to, ControlDatagramKind kind, long receiverStamp)
    {
        MemberIdentityInfo identity = options.IdentityTracker.GetOwnIdentityToSend(to);
        byte[] body = new byte[1 + MemberIdentityInfo.EncodedSize(identity)];
        body[0] = options.UsesLeaseReads ? LeaseReadsFlag : (byte)0;
        MemberIdentityInfo.Encode(body.AsSpan(1), identity);
        send(to, new ControlDatagram(kind, options.Stamps.Now, receiverStamp, body));
    }
}
