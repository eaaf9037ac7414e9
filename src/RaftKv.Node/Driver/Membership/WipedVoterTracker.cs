using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>Tracks voters that once had data and now report an empty log. A surviving member uses this to detect that the quorum is lost.</summary>
internal sealed class WipedVoterTracker
{
    private readonly SortedSet<NodeId> _wipedVoters = [];

    /// <summary>Handles another node's membership notice.</summary>
    public void OnAnnouncement(NodeId from, MemberNotice announcement, Configuration configuration)
    {
        if (announcement.Index == LogIndex.Zero && configuration.IncarnationOf(from) != 0)
            _wipedVoters.Add(from);
        else
            _wipedVoters.Remove(from);
    }

    /// <summary>Called while there is a leader, which will readmit those voters.</summary>
    public void Clear() => _wipedVoters.Clear();

    /// <summary>Returns a description of the quorum loss and its remedy, or null if a quorum remains.</summary>
    public string? DescribeQuorumLoss(Configuration configuration, bool sharesHost)
    {
        if (_wipedVoters.Count == 0)
            return null;
        NodeId[] survivors = [.. configuration.Voters.ToArray().Where(voter => !_wipedVoters.Contains(voter))];
        string survivorText = survivors is [var soleSurvivor] ? $"member {soleSurvivor}" : "the survivor with the newest log";
        return !QuorumLossDiagnosis.IsQuorumLost(configuration.Voters.Length, survivors.Length)
            ? null
            : $"The data of {MemberListFormatter.Format(_wipedVoters)} is gone, so there is no quorum. Restore that data, or "
                + $"{QuorumLossDiagnosis.RecoveryAdvice(survivorText, sharesHost)}";
    }
}
