using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>The base of the roles. It holds the state that exists only during one role, and handles that role's inputs.</summary>
internal abstract class RaftRoleBase(Protocol protocol)
{
    public abstract Role Kind { get; }

    /// <summary>Whether a completed write may let a leader send a <see cref="DurabilityReport"/>, or a follower commit by one.</summary>
    public virtual bool AwaitsWriteForReport => false;

    /// <summary>
    /// Whether vote requests are ignored because a leader is in contact. This keeps removed members from disrupting the group (thesis 4.2.3).
    /// </summary>
    public virtual bool HasRecentLeaderContact => false;

    protected Protocol Protocol { get; } = protocol;

    /// <summary>Called after this role has become the current role.</summary>
    public virtual void Enter()
    {
    }

    /// <summary>Called before the next role takes over, and before the term changes.</summary>
    public virtual void Leave()
    {
    }

    /// <summary>Called when the member wakes from quiescence.</summary>
    public virtual void OnWakeFromQuiescence()
    {
    }

    public virtual void OnLeaderChanged()
    {
    }

    public virtual void OnConfigurationChanged()
    {
    }

    /// <summary>Called when the peers' supported formats have changed.</summary>
    public virtual void OnPeerFormatsChanged()
    {
    }

    public abstract void Tick();

    /// <summary>Handles a message of the current term. The dispatcher handles vote requests and pre-votes itself.</summary>
    public abstract ReceiveStatus Receive(Message message);

    /// <summary>Called when a member is found to have lost its disk.</summary>
    public virtual void OnDiskLost(NodeId node, long incarnation)
    {
    }

    /// <summary>Called when entries or the hard state have become durable.</summary>
    public virtual void OnPersisted()
    {
    }

    /// <summary>Sends the output that has accumulated since the last call. Runs before each Ready.</summary>
    public virtual void EmitPendingOutput()
    {
    }

    public virtual void OnLogRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
    }

    public virtual ProposeResult Propose(ReadOnlySpan<Proposal> proposals) => new(ProposeStatus.NoLeader, default, NodeId.None);

    public virtual ChangeResult ChangeMembership(ReadOnlySpan<MemberChange> changes, ChangeMode mode) =>
        new(ChangeStatus.NotLeader, ChangeError.None, default, Protocol.Leader);

    public virtual ChangeResult LeaveJoint() => new(ChangeStatus.NotLeader, ChangeError.None, default, Protocol.Leader);

    public virtual ChangeResult RaiseLogFormat() => new(ChangeStatus.NotLeader, ChangeError.None, default, Protocol.Leader);

    public virtual TransferStatus TransferLeadership(NodeId target) => TransferStatus.NoLeader;

    public virtual TransferCancelStatus CancelLeadershipTransfer() => TransferCancelStatus.NotLeader;

    public virtual ReadStatus RequestReadIndex(long requestId) => ReadStatus.NoLeader;

    /// <inheritdoc cref="RaftCore.Bootstrap"/>
    public bool Bootstrap(Configuration initialConfiguration)
    {
        if (Protocol.Log.LastIndex != LogIndex.Zero || !Protocol.Configuration.Voters.IsEmpty || Protocol.Leader != NodeId.None
            || Protocol.SnapshotReceiver.IsInProgress || initialConfiguration.Voters.IsEmpty)
        {
            return false;
        }

        LogPosition firstPosition = new(new Term(1), new LogIndex(1));
        Protocol.TransitionTo(Role.Follower, Protocol.Term < firstPosition.Term ? firstPosition.Term : Protocol.Term, NodeId.None);
        Protocol.Append(new Entry(firstPosition, EntryKind.Configuration, ConfigurationCodec.Encode(initialConfiguration)));
        return true;
    }

    /// <summary>Starts a campaign on request, without waiting for the election timeout.</summary>
    public virtual CampaignStatus CampaignNow()
    {
        // Voting for itself would break the promise that the leader's lease relies on (thesis 6.4.1). Trace: campaign.
        if (HasRecentLeaderContact || Protocol.MustRefuseVotesForLease)
            return CampaignStatus.LeaderInContact;
        if (!Protocol.MayCampaign)
            return CampaignStatus.MayNotLead;
        CampaignIfEligible();
        return CampaignStatus.Started;
    }

    /// <summary>Starts a campaign if this member may lead.</summary>
    protected void CampaignIfEligible()
    {
        if (!Protocol.MayCampaign)
            return;
        if (Protocol.Options.PreVote)
            Protocol.TransitionTo(Role.PreCandidate, Protocol.Term, NodeId.None);
        else
            Protocol.TransitionTo(Role.Candidate, Protocol.Term.Next, NodeId.None);
    }

    /// <summary>
    /// Rejects forwarded proposals with NotLeader. It skips proposals that this member may have appended as the leader, because those already got a
    /// response and must not be reported as failed.
    /// </summary>
    public ReceiveStatus RefuseProposals(ProposeRequest request)
    {
        List<ProposalResult> results = new(request.Proposals.Length);
        foreach (ref readonly Proposal proposal in request.Proposals.Span)
        {
            bool mayHaveBeenAppended = request.Term == Protocol.Term
                && Protocol.MayHaveAppendedProposal(request.From, request.Session, proposal.RequestId);
            if (!mayHaveBeenAppended)
                results.Add(new ProposalResult(proposal.RequestId, ProposeStatus.NotLeader, default, Protocol.Leader));
        }
        if (results.Count == 0)
            return ReceiveStatus.NotForThisRole;
        Protocol.Send(new ProposeResponse
        {
            Header = Protocol.HeaderTo(request.From),
            Session = request.Session,
            Results = results.ToArray(),
        });
        return ReceiveStatus.NotForThisRole;
    }
}
