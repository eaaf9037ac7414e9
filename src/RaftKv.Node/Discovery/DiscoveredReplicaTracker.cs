using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>Tracks which replicas this replica's own discovery leads to. Only those replicas count as part of the same deployment.</summary>
/// <remarks>
/// Another deployment may have the same secret, cluster name and even member IDs, and addresses are recycled. So an incoming probe or an address in
/// the data directory proves nothing. Discovery leads to the addresses that it returns, and to the nodes that the replicas there report as themselves
/// or as their leader.
/// </remarks>
internal sealed class DiscoveredReplicaTracker(long ownRunId, IPeerFinderHost host, PeerContactTable contacts)
{
    // How long a discovery result or a referral stays valid.
    private const int ResultLifetimeTicks = 100;

    // A name server that has not responded by then is considered down.
    private const int LookupTimeoutTicks = 10;

    private long _lastLookupTick = PeerContact.NeverTick;
    private bool _isLookingUp;
    private bool _hasLookupFailed;

    /// <summary>Why discovery's result may be incomplete. Empty if nothing failed.</summary>
    public string FailureReason { get; private set; } = "discovery has not responded yet";

    /// <summary>Starts a lookup, unless one is running or was started within the interval.</summary>
    public void StartLookupIfDue(long now, int intervalTicks)
    {
        if (_isLookingUp || now - _lastLookupTick < intervalTicks)
            return;
        (_isLookingUp, _lastLookupTick) = (true, now);
        host.StartLookup();
    }

    /// <inheritdoc cref="PeerFinder.OnLookupCompleted"/>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failure, long now)
    {
        FailureReason = failure.Length > 0 ? failure : addresses.Count == 0 ? "discovery returns no address" : "";
        (_isLookingUp, _hasLookupFailed) = (false, FailureReason.Length > 0);
        foreach (PeerContact contact in _hasLookupFailed ? [] : contacts.All)
            contact.DiscoveredAtTick = PeerContact.NeverTick;
        foreach (string address in addresses)
            contacts.RecordSeen(address, now)?.DiscoveredAtTick = now;
    }

    /// <summary>Whether discovery fails, hangs, or returns only unresponsive addresses.</summary>
    public bool IsDiscoveryDown(long now) => _hasLookupFailed || (_isLookingUp && now - _lastLookupTick >= LookupTimeoutTicks)
        || (ListedContacts(now).Any() && ListedContacts(now).All(static contact => contact.FailureStreak > 0));

    /// <summary>Whether discovery works but does not return this process.</summary>
    public bool IsSelfUnlisted(long now) => !_hasLookupFailed && ListedContacts(now).Any()
        && ListedContacts(now).All(contact => contact.Response is { } response ? response.RunId != ownRunId : contact.FailureStreak > 0);

    /// <summary>Records a node's address as reported by a replica that discovery leads to.</summary>
    public void RecordReferral(NodeId node, string address, long now) => contacts.RecordMention(address, now)?.ReportedNode = (node, now);

    /// <summary>Whether discovery leads to the given node at an address. If the node is null, any node at that address matches.</summary>
    public bool IsDiscovered(NodeId? node, string address, long now) => contacts.Find(address) is { } contact
        && (IsListed(contact, now)
            || (now - contact.ReportedNode.At < ResultLifetimeTicks && contact.ReportedNode.Node == (node ?? contact.ReportedNode.Node)));

    /// <summary>Whether discovery leads to the sender of a probe, at any of its addresses.</summary>
    public bool IsDiscovered(PeerReport sender, long now) => IsDiscovered(sender.Node, sender.Address, now)
        || contacts.All.Any(contact => contact.IsDiscovered && contact.Response?.RunId == sender.RunId);

    private static bool IsListed(PeerContact contact, long now) => now - contact.DiscoveredAtTick < ResultLifetimeTicks;

    private IEnumerable<PeerContact> ListedContacts(long now) => contacts.All.Where(contact => IsListed(contact, now));
}
