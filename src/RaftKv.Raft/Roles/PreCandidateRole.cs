using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Checks that an election could be won before it increments the term (thesis 9.6). Without this step, a member that returns from a partition would
/// depose a healthy leader with its higher term.
/// </summary>
internal sealed class PreCandidateRole(Protocol protocol, VoteTally? votes) : CampaignRole(protocol, votes)
{
    private readonly VoteTally _preVotes = new();

    public override Role Kind => Role.PreCandidate;

    public override void Enter()
    {
        BroadcastPreVoteRequests();
        CountPreVote(Protocol.Self, granted: true);
    }

    public override void Tick()
    {
        base.Tick();
        if (Protocol.Role == this && Protocol.EarlyElection.IsInProgress)
            BroadcastPreVoteRequests();
    }

    public void BroadcastPreVoteRequests()
    {
        foreach (NodeId member in Protocol.Configuration.Members())
        {
            if (member != Protocol.Self && Protocol.Configuration.IsVoter(member))
                RequestPreVote(member);
        }
    }

    public void RequestPreVote(NodeId voter) => Protocol.Send(new PreVoteRequest
    {
        Header = Protocol.HeaderTo(voter, Protocol.Term.Next),
        Last = Protocol.Log.LastPosition,
    });

    public ReceiveStatus Receive(PreVoteResponse response)
    {
        if (response.Granted && response.Term != Protocol.Term.Next)
            return ReceiveStatus.Stale;
        CountPreVote(response.From, response.Granted);
        return ReceiveStatus.Accepted;
    }

    private void CountPreVote(NodeId voter, bool granted)
    {
        Invariant.Check(Protocol.Role == this);
        VoteResult result = _preVotes.RecordVote(voter, granted, Protocol.Configuration);
        if (result == VoteResult.Won)
            Protocol.TransitionTo(Role.Candidate, Protocol.Term.Next, NodeId.None);
        else if (result == VoteResult.Lost)
            Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
    }
}
