using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>Tracks which replicas this replica's own discovery leads to. Only those replicas count as part of the same deployment.</summary>
/// <remarks>
/// Another deployment may have the same secret, cluster name and even member IDs, and addresses are recycled. So an incoming probe or an address in
/// the data directory proves nothing. Discovery leads to the addresses that it returns, and to the nodes that the replicas there report as themselves
/// or as their leader.
/// </remarks>
internal sealed class DiscoveredReplicaTracker(long ownProcessRunId, IPeerFinderHost host, PeerContactTable contacts)
{
    // How long a discovery result or a referral stays valid.
    private const int ResultLifetimeTicks = 100;

    // A name server that has not responded by then is considered down.
    private const int LookupTimeoutTicks = 10;

    private long _lastLookupTick = PeerContact.DistantPastTick;
    private bool _isLookingUp;
    private bool _hasLookupFailed;

    /// <summary>Why discovery's result may be incomplete. Empty if nothing failed.</summary>
    public string LookupFailureReason { get; private set; } = "discovery has not responded yet";

    /// <summary>Starts a lookup, unless one is running or was started within the interval.</summary>
    public void StartLookupIfDue(long nowTick, int intervalTicks)
    {
        if (_isLookingUp || nowTick - _lastLookupTick < intervalTicks)
            return;
        (_isLookingUp, _lastLookupTick) = (true, nowTick);
        host.StartDiscoveryLookup();
    }

    /// <inheritdoc cref="PeerFinder.OnLookupCompleted"/>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failureReason, long nowTick)
    {
        LookupFailureReason = failureReason.Length > 0 ? failureReason : addresses.Count == 0 ? "discovery returns no address" : "";
        (_isLookingUp, _hasLookupFailed) = (false, LookupFailureReason.Length > 0);
        foreach (PeerContact contact in _hasLookupFailed ? [] : contacts.All)
            contact.DiscoveredAtTick = PeerContact.DistantPastTick;
        foreach (string address in addresses)
            contacts.RecordFirstHandAddress(address, nowTick)?.DiscoveredAtTick = nowTick;
    }

    /// <summary>Whether discovery fails, hangs, or returns only unresponsive addresses.</summary>
    public bool IsDiscoveryDown(long nowTick) => _hasLookupFailed || (_isLookingUp && nowTick - _lastLookupTick >= LookupTimeoutTicks)
        || (ContactsInRecentLookups(nowTick).Any() && ContactsInRecentLookups(nowTick).All(static contact => contact.ProbeFailureStreak > 0));

    /// <summary>Whether discovery works, and each of its addresses has responded to a probe or failed to.</summary>
    public bool HasProbedAll(long nowTick) => LookupFailureReason.Length == 0
        && ContactsInRecentLookups(nowTick).All(static contact => contact.LastProbeResponse is not null || contact.ProbeFailureStreak > 0);

    /// <summary>Whether discovery works but does not return this process.</summary>
    public bool IsSelfMissingFromLookup(long nowTick) => !_hasLookupFailed && ContactsInRecentLookups(nowTick).Any()
        && ContactsInRecentLookups(nowTick).All(
            contact => contact.LastProbeResponse is { } response ? response.ProcessRunId != ownProcessRunId : contact.ProbeFailureStreak > 0);

    /// <summary>Records a node's address as reported by a replica that discovery leads to.</summary>
    public void RecordPeerReportedAddress(NodeId node, string address, long nowTick) =>
        contacts.RecordSecondHandAddress(address, nowTick)?.ReportedNode = (node, nowTick);

    /// <summary>Whether discovery leads to the given node at an address. If the node is null, any node at that address matches.</summary>
    public bool IsDiscovered(NodeId? node, string address, long nowTick) => contacts.Find(address) is { } contact
        && (IsInRecentLookup(contact, nowTick)
            || (nowTick - contact.ReportedNode.At < ResultLifetimeTicks && contact.ReportedNode.Node == (node ?? contact.ReportedNode.Node)));

    /// <summary>Whether discovery leads to the sender of a probe, at any of its addresses.</summary>
    public bool IsDiscovered(PeerDiscoveryReport sender, long nowTick) => IsDiscovered(sender.Node, sender.AdvertisedAddress, nowTick)
        || contacts.All.Any(contact => contact.IsFoundByOwnDiscovery && contact.LastProbeResponse?.ProcessRunId == sender.ProcessRunId);

    private static bool IsInRecentLookup(PeerContact contact, long nowTick) => nowTick - contact.DiscoveredAtTick < ResultLifetimeTicks;

    private IEnumerable<PeerContact> ContactsInRecentLookups(long nowTick) => contacts.All.Where(contact => IsInRecentLookup(contact, nowTick));
}
