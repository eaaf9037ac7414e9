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

    private long _lookedUpAt = PeerContact.NeverTick;
    private bool _isLookingUp;
    private bool _hasFailed;

    /// <summary>Why discovery's result may be incomplete. Empty if nothing failed.</summary>
    public string FailureReason { get; private set; } = "discovery has not responded yet";

    /// <summary>Starts a lookup, unless one is running or was started within the interval.</summary>
    public void StartLookupIfDue(long now, int intervalTicks)
    {
        if (_isLookingUp || now - _lookedUpAt < intervalTicks)
            return;
        (_isLookingUp, _lookedUpAt) = (true, now);
        host.StartLookup();
    }

    /// <inheritdoc cref="PeerFinder.OnLookupCompleted"/>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failure, long now)
    {
        FailureReason = failure.Length > 0 ? failure : addresses.Count == 0 ? "discovery returns no address" : "";
        (_isLookingUp, _hasFailed) = (false, FailureReason.Length > 0);
        foreach (PeerContact contact in _hasFailed ? [] : contacts.All)
            contact.DiscoveredAt = PeerContact.NeverTick;
        foreach (string address in addresses)
            contacts.RecordSeen(address, now)?.DiscoveredAt = now;
    }

    /// <summary>Whether discovery fails, hangs, or returns only unresponsive addresses.</summary>
    public bool IsDiscoveryDown(long now) => _hasFailed || (_isLookingUp && now - _lookedUpAt >= LookupTimeoutTicks)
        || (ListedContacts(now).Any() && ListedContacts(now).All(static contact => contact.FailureStreak > 0));

    /// <summary>Whether discovery works but does not return this process.</summary>
    public bool IsSelfUnlisted(long now) => !_hasFailed && ListedContacts(now).Any()
        && ListedContacts(now).All(contact => contact.Response is { } response ? response.RunId != ownRunId : contact.FailureStreak > 0);

    /// <summary>Records a node's address as reported by a replica that discovery leads to.</summary>
    public void RecordReferral(NodeId node, string address, long now) => contacts.RecordMention(address, now)?.Referral = (node, now);

    /// <summary>Whether discovery leads to the given node at an address. If the node is null, any node at that address matches.</summary>
    public bool IsDiscovered(NodeId? node, string address, long now) => contacts.Find(address) is { } contact
        && (IsListed(contact, now) || (now - contact.Referral.At < ResultLifetimeTicks && contact.Referral.Node == (node ?? contact.Referral.Node)));

    /// <summary>Whether discovery leads to the sender of a probe, at any of its addresses.</summary>
    public bool IsDiscovered(PeerReport sender, long now) => IsDiscovered(sender.Node, sender.Address, now)
        || contacts.All.Any(contact => contact.IsDiscovered && contact.Response?.RunId == sender.RunId);

    private static bool IsListed(PeerContact contact, long now) => now - contact.DiscoveredAt < ResultLifetimeTicks;

    private IEnumerable<PeerContact> ListedContacts(long now) => contacts.All.Where(contact => IsListed(contact, now));
}
