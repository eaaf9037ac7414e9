using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>The base of the roles that collect votes or pre-votes.</summary>
internal abstract class CampaignRole(Protocol protocol, VoteTally? votes) : RaftRoleBase(protocol)
{
    /// <summary>
    /// The votes of the current term. Null unless this member has campaigned without interruption since it incremented the term. They are kept after
    /// the candidate times out. Otherwise voters whose flush takes longer than the timeout could never elect a leader. Trace: late_votes.
    /// </summary>
    public VoteTally? Votes => votes;

    /// <summary>The ticks since this campaign started.</summary>
    protected int ElapsedTicks { get; private set; }

    /// <summary>The ticks by which this campaign may exceed the election timeout.</summary>
    protected virtual int ExtraTimeoutTicks => 0;

    public override void Tick()
    {
        if (++ElapsedTicks < Protocol.ElectionTimeoutTicks + ExtraTimeoutTicks)
            return;
        if (Protocol.MayCampaign)
            CampaignIfEligible();
        else
            Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
    }

    public override ReceiveStatus Receive(Message message)
    {
        switch (message.Kind)
        {
            case MessageKind.AppendRequest or MessageKind.Heartbeat or MessageKind.SnapshotOffer:
                Protocol.TransitionTo(Role.Follower, Protocol.Term, message.From);
                return Protocol.Role.Receive(message);
            case MessageKind.VoteResponse when Votes is not null:
                CountVote(message.From, ((VoteResponse)message).Granted);
                return ReceiveStatus.Accepted;
            case MessageKind.ProposeRequest:
                return RefuseProposals((ProposeRequest)message);
            default:
                return ReceiveStatus.NotForThisRole;
        }
    }

    /// <summary>Counts a vote for the current term.</summary>
    protected void CountVote(NodeId voter, bool granted)
    {
        Invariant.Check(Protocol.Role == this);
        VoteResult? result = Votes?.RecordVote(voter, granted, Protocol.Configuration);
        if (result == VoteResult.Won && Protocol.MayLead)
            Protocol.TransitionTo(Role.Leader, Protocol.Term, Protocol.Self);
        else if (result == VoteResult.Lost && Kind == Role.Candidate)
            Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
    }
}
