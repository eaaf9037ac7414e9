using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Runs on the leader. Adds the nodes that ask to join as learners, and keeps the recorded addresses up to date, one change at a time.
/// </summary>
internal sealed class Admission(NodeId self, IPeerPort port, PeerConnections connections)
{
    // A join request expires after this many ticks. A replica that still wants to join repeats its request sooner.
    private const int ApplicationTicks = 30;
    private const int RetryTicks = 5;

    private readonly SortedList<NodeId, (string Address, long At)> _applicants = [];
    private bool _isChanging;
    private long _failedAt = Contact.Never;

    /// <summary>Records a join request from a non-member that has been reached at its address.</summary>
    public void Apply(PeerReport applicant, long now)
    {
        if (applicant.Address.Length > 0 && _applicants.Count < Contacts.CountMax)
            _applicants[applicant.Node] = (applicant.Address, now);
    }

    public void ChangeEnded(bool isDone, long now) => (_isChanging, _failedAt) = (false, isDone ? Contact.Never : now);

    public void Work(RaftStatus status, string own, long now)
    {
        if (status.Role != Role.Leader)
            _applicants.Clear();
        else if (!_isChanging && now - _failedAt >= RetryTicks && !TryMove(self, own, status.Configuration) && !TryAdd(status.Configuration, now))
            MoveOthers(status.Configuration);
    }

    private bool TryAdd(Configuration members, long now)
    {
        while (_applicants.Count > 0)
        {
            (NodeId node, (string address, long at)) = _applicants.MinBy(static applicant => applicant.Value.At);
            _applicants.Remove(node);
            if (members.IsMember(node) || now - at >= ApplicationTicks)
                continue;
            Change(MembershipChange.Admit(node, address), $"Adding {PeerText.Member(node, address)} as a learner at its request.");
            return true;
        }

        return false;
    }

    private void MoveOthers(Configuration members)
    {
        foreach (NodeId member in members.Members())
        {
            if (member != self && port.IsConnected(member) && TryMove(member, connections.AddressOf(member), members))
                return;
        }
    }

    private bool TryMove(NodeId member, string? address, Configuration members)
    {
        if (string.IsNullOrEmpty(address) || !members.IsMember(member) || members.AddressOf(member) == address)
            return false;
        Change(MembershipChange.Readdress(member, address), $"Changing the address of member {member} to {address}, where it responds.");
        return true;
    }

    private void Change(MembershipChange change, string sentence)
    {
        _isChanging = true;
        port.Tell(DiscoveryEvent.Decided, sentence);
        port.Change(change);
    }
}
