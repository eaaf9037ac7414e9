using System.Runtime.InteropServices;
using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Roles;

/// <summary>The votes, or the pre-votes, of one campaign. Only the first response of each voter counts.</summary>
internal sealed class VoteTally
{
    private readonly List<Ballot> _ballots = [];

    public VoteResult RecordVote(NodeId voter, bool granted, Configuration configuration)
    {
        foreach (Ballot ballot in _ballots)
        {
            if (ballot.Node == voter)
                return VoteResult.Pending;
        }
        _ballots.Add(new Ballot(voter, granted));
        ReadOnlySpan<Ballot> ballots = CollectionsMarshal.AsSpan(_ballots);
        return JointQuorum.VoteResult(configuration, ballots);
    }
}
