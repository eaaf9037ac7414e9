using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Runs on the leader. Adds the nodes that ask to join as learners, and keeps the recorded addresses up to date, one change at a time.
/// </summary>
internal sealed class MemberAdmissionController(NodeId self, IPeerFinderHost host, PeerConnectionPlanner connectionPlanner)
{
    // A join request expires after this many ticks. A replica that still wants to join repeats its request sooner.
    private const int JoinRequestLifetimeTicks = 30;
    private const int RetryDelayTicks = 5;

    private readonly SortedList<NodeId, (string Address, long At)> _joinRequests = [];
    private bool _isChangeInFlight;
    private long _lastFailureTick = PeerContact.DistantPastTick;

    /// <summary>Records a join request from a non-member that has been reached at its address.</summary>
    public void RecordJoinRequest(PeerDiscoveryReport joiner, long nowTick)
    {
        if (joiner.AdvertisedAddress.Length > 0 && _joinRequests.Count < PeerContactTable.AddressCountMax)
            _joinRequests[joiner.Node] = (joiner.AdvertisedAddress, nowTick);
    }

    public void OnChangeCompleted(bool succeeded, long nowTick) =>
        (_isChangeInFlight, _lastFailureTick) = (false, succeeded ? PeerContact.DistantPastTick : nowTick);

    public void SubmitNextChangeIfDue(RaftStatus status, string ownAddress, long nowTick)
    {
        if (status.Role != Role.Leader)
            _joinRequests.Clear();
        else if (!_isChangeInFlight && nowTick - _lastFailureTick >= RetryDelayTicks && !TryUpdateAddress(self, ownAddress, status.Configuration)
            && !TryAdmitNext(status.Configuration, nowTick))
            UpdatePeerAddresses(status.Configuration);
    }

    private bool TryAdmitNext(Configuration configuration, long nowTick)
    {
        while (_joinRequests.Count > 0)
        {
            (NodeId node, (string address, long requestTick)) = _joinRequests.MinBy(static joiner => joiner.Value.At);
            _joinRequests.Remove(node);
            if (configuration.IsMember(node) || nowTick - requestTick >= JoinRequestLifetimeTicks)
                continue;
            SubmitChange(
                MembershipChange.AdmitAsLearner(node, address),
                $"Adding {DiscoveryLogFormatter.FormatMember(node, address)} as a learner at its request.");
            return true;
        }

        return false;
    }

    private void UpdatePeerAddresses(Configuration configuration)
    {
        foreach (NodeId member in configuration.Members())
        {
            if (member != self && host.IsConnected(member) && TryUpdateAddress(member, connectionPlanner.DialAddressOf(member), configuration))
                return;
        }
    }

    private bool TryUpdateAddress(NodeId member, string? address, Configuration configuration)
    {
        if (string.IsNullOrEmpty(address) || !configuration.IsMember(member) || configuration.AddressOf(member) == address)
            return false;
        SubmitChange(MembershipChange.ChangeAddress(member, address), $"Changing the address of member {member} to {address}, where it responds.");
        return true;
    }

    private void SubmitChange(MembershipChange change, string message)
    {
        _isChangeInFlight = true;
        host.Log(DiscoveryLogKind.Decision, message);
        host.SubmitMembershipChange(change);
    }
}
