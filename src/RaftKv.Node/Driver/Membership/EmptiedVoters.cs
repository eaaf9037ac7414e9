using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Tracks voters that once had data and now report an empty log. A surviving member uses this to detect that the quorum is lost.</summary>
internal sealed class EmptiedVoters
{
    private readonly SortedSet<NodeId> _emptied = [];

    /// <summary>Handles another node's membership notice.</summary>
    public void Heard(NodeId from, MemberNotice notice, Configuration members)
    {
        if (notice.Index == LogIndex.Zero && members.IncarnationOf(from) != 0)
            _emptied.Add(from);
        else
            _emptied.Remove(from);
    }

    /// <summary>Called while there is a leader, which will readmit those voters.</summary>
    public void Clear() => _emptied.Clear();

    /// <summary>Returns a description of the quorum loss and its remedy, or null if a quorum remains.</summary>
    public string? Loss(Configuration members)
    {
        if (_emptied.Count == 0)
            return null;
        NodeId[] left = [.. members.Voters.ToArray().Where(voter => !_emptied.Contains(voter))];
        string survivor = left is [var only] ? $"member {only}" : "the survivor with the newest log";
        return !QuorumLoss.IsLost(members.Voters.Length, left.Length)
            ? null
            : $"The data of {MemberListText.Of(_emptied)} is gone, so there is no quorum. Restore that data, or {QuorumLoss.Recovery(survivor)}";
    }
}
