using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Voters that had a disk and say that their logs are empty: a survivor learns from them that its majority is gone.</summary>
internal sealed class EmptiedVoters
{
    private readonly SortedSet<NodeId> _emptied = [];

    /// <summary>Another node tells who belongs to the group.</summary>
    public void Heard(NodeId from, MemberNotice notice, Configuration members)
    {
        if (notice.Index == LogIndex.Zero && members.IncarnationOf(from) != 0)
            _emptied.Add(from);
        else
            _emptied.Remove(from);
    }

    /// <summary>A leader is heard, which admits them anew.</summary>
    public void Clear() => _emptied.Clear();

    /// <summary>That they leave no majority, and what can be done; null when they do.</summary>
    public string? Loss(Configuration members)
    {
        if (_emptied.Count == 0)
            return null;
        NodeId[] left = [.. members.Voters.ToArray().Where(voter => !_emptied.Contains(voter))];
        string survivor = left is [var only] ? $"member {only}" : "the survivor with the newest log";
        return !QuorumLoss.IsLost(members.Voters.Length, left.Length)
            ? null
            : $"The data of {MemberWords.Of(_emptied)} is gone, so there is no quorum. Restore that data, or {QuorumLoss.Recovery(survivor)}";
    }
}
