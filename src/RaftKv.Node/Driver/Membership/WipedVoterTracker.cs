using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Tracks voters that once had data and now report an empty log. A surviving member uses this to detect that the quorum is lost.</summary>
internal sealed class WipedVoterTracker
{
    private readonly SortedSet<NodeId> _wiped = [];

    /// <summary>Handles another node's membership notice.</summary>
    public void OnAnnouncement(NodeId from, MemberNotice announcement, Configuration members)
    {
        if (announcement.Index == LogIndex.Zero && members.IncarnationOf(from) != 0)
            _wiped.Add(from);
        else
            _wiped.Remove(from);
    }

    /// <summary>Called while there is a leader, which will readmit those voters.</summary>
    public void Clear() => _wiped.Clear();

    /// <summary>Returns a description of the quorum loss and its remedy, or null if a quorum remains.</summary>
    public string? DescribeQuorumLoss(Configuration members)
    {
        if (_wiped.Count == 0)
            return null;
        NodeId[] survivors = [.. members.Voters.ToArray().Where(voter => !_wiped.Contains(voter))];
        string survivor = survivors is [var only] ? $"member {only}" : "the survivor with the newest log";
        return !QuorumLossDiagnosis.IsLost(members.Voters.Length, survivors.Length)
            ? null
            : $"The data of {MemberListFormatter.Format(_wiped)} is gone, so there is no quorum. Restore that data, or "
                + $"{QuorumLossDiagnosis.RecoveryAdvice(survivor)}";
    }
}
