using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>An election that starts before the election timeout, because a follower has evidence that its leader's process is gone.</summary>
/// <remarks>
/// The evidence only makes this member drop its leader. Voters that still receive heartbeats ignore its pre-vote requests, so false evidence at a
/// minority cannot depose the leader. All voters with evidence request pre-votes at once. To avoid a split vote, each grants them only to the best
/// <see cref="CandidateRank"/> that it knows. Traces: leader_gone and related traces.
/// </remarks>
internal sealed class LeaderCrashElectionTracker(Protocol protocol)
{
    // The leader that is gone. It is reset when a leader's message arrives or a new term begins.
    private NodeId _crashedLeader;
    private long _campaignAtTick;
    private CandidateRank? _bestCandidate;

    /// <summary>
    /// Whether an early election is in progress. It lasts until voters without evidence have timed out too.
    /// After that the usual rules apply, because the best candidate may be unable to win.
    /// </summary>
    public bool IsInProgress => _crashedLeader != NodeId.None && protocol.CurrentTick <= _campaignAtTick + protocol.Options.ElectionTicks + 1;

    /// <summary>
    /// Whether it is time to campaign, because <see cref="RaftOptions.ElectionDelayTicks"/> have just passed since the evidence arrived.
    /// </summary>
    public bool IsCampaignDue => IsInProgress && protocol.CurrentTick == _campaignAtTick;

    // Without pre-vote and leader stickiness, one member's evidence would depose the leader. A leader lease relies on the full timeout.
    private bool IsEnabledByOptions => protocol.Options is { PreVote: true, CheckQuorum: true, LeaseReads: false };

    /// <inheritdoc cref="RaftCore.ReportGone"/>
    public void ReportPeerGone(NodeId peer)
    {
        // Request pre-votes again. A voter that does not campaign, such as a witness, may have detected the loss since the last request.
        if (IsInProgress && peer == _crashedLeader)
            (protocol.Role as PreCandidateRole)?.BroadcastPreVoteRequests();
        if (!IsEnabledByOptions || protocol.Role.Kind != Role.Follower || protocol.Leader == NodeId.None || peer != protocol.Leader)
            return;
        protocol.Quiescence.RecordActivity();
        protocol.LastUnreachableLeader = peer;
        (_crashedLeader, _campaignAtTick, _bestCandidate) = (peer, protocol.CurrentTick + protocol.Options.ElectionDelayTicks, null);
        protocol.TransitionTo(IsCampaignDue && protocol.MayCampaign ? Role.PreCandidate : Role.Follower, protocol.Term, NodeId.None);
    }

    public void EndEarlyElection() => _crashedLeader = NodeId.None;

    /// <summary>Whether the sender is the best candidate that this member knows. If it is, this member ends its own campaign.</summary>
    public bool ShouldYieldToCandidate(PreVoteRequest request)
    {
        if (!IsInProgress || request.Term != protocol.Term.Next)
            return true;
        CandidateRank rival = new(request.From, request.Last);
        if (protocol.Role is PreCandidateRole preCandidate && new CandidateRank(protocol.Self, protocol.Log.LastPosition).Beats(rival))
        {
            // Ask the rival again. It ignored the first request if it had not yet detected the loss of the leader.
            preCandidate.RequestPreVote(rival.Id);
            return false;
        }
        if (_bestCandidate is { } best && best.Beats(rival))
            return false;
        _bestCandidate = rival;
        if (protocol.Role is PreCandidateRole)
            protocol.TransitionTo(Role.Follower, protocol.Term, NodeId.None);
        return true;
    }
}
