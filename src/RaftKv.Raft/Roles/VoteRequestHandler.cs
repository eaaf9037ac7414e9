using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Handles vote and pre-vote requests, in the same way for every role (Raft 5.2, 5.4.1; thesis 4.2.3, 9.6). A member grants at most one vote in each
/// term. Otherwise a term could have two leaders.
/// </summary>
internal static class VoteRequestHandler
{
    public static ReceiveStatus Receive(Protocol protocol, PreVoteRequest request)
    {
        bool isNewTerm = request.Term > protocol.Term;
        if (isNewTerm && MustIgnoreToProtectLeader(protocol, request))
            return ReceiveStatus.LeaderInContact;
        // Ignore the request while a vote is being flushed. The response would be sent with that vote, and help to depose the newly elected leader.
        if (isNewTerm && protocol.VotedFor != NodeId.None && !protocol.IsVoteDurable)
            return ReceiveStatus.NotForThisRole;
        bool isCandidatePreferred = protocol.EarlyElection.ShouldYieldToCandidate(request);
        bool granted = IsCandidateLogUpToDate(protocol, request.Last) && isNewTerm && !protocol.IsAwaitingAdmission && isCandidatePreferred;
        protocol.Send(new PreVoteResponse
        {
            Header = protocol.HeaderTo(request.From, granted ? request.Term : protocol.Term),
            Granted = granted,
        });
        return ReceiveStatus.Accepted;
    }

    public static ReceiveStatus Receive(Protocol protocol, VoteRequest request)
    {
        if (request.Term < protocol.Term)
        {
            Respond(protocol, request, granted: false);
            return ReceiveStatus.Stale;
        }
        if (!request.Transfer && MustIgnoreToProtectLeader(protocol, request))
            return ReceiveStatus.LeaderInContact;
        if (request.Term > protocol.Term)
            protocol.TransitionTo(Role.Follower, request.Term, NodeId.None);
        bool canVote = protocol.VotedFor == request.From || (protocol.VotedFor == NodeId.None && protocol.Leader == NodeId.None);
        bool granted = IsCandidateLogUpToDate(protocol, request.Last) && canVote && !protocol.IsAwaitingAdmission;
        if (granted)
        {
            protocol.VoteFor(request.From);
            (protocol.Role as FollowerRole)?.ResetElectionTimer();
        }
        (protocol.Role as CandidateRole)?.RecordRivalCandidate(new CandidateRank(request.From, request.Last));
        Respond(protocol, request, granted);
        return ReceiveStatus.Accepted;
    }

    /// <summary>
    /// Whether this member must ignore a vote request to protect a leader. Contact with a leader blocks only later terms (thesis 4.2.3). A lease also
    /// blocks the current term (thesis 6.4.1), because this member may have restarted in a term in which it has not voted. A vote that was already
    /// granted may be repeated. Trace: lease_restart.
    /// </summary>
    private static bool MustIgnoreToProtectLeader(Protocol protocol, Message request)
    {
        bool isNewTerm = request.Term > protocol.Term;
        bool isRepeatedVote = !isNewTerm && protocol.VotedFor == request.From;
        return !isRepeatedVote && (protocol.MustRefuseVotesForLease || (isNewTerm && protocol.Role.HasRecentLeaderContact));
    }

    // Whether a candidate's log is at least as up to date as this member's (Raft 5.4.1). Otherwise a new leader could lack committed entries. A
    // refusal is recorded, because it can mean that this member must campaign itself (see Protocol.MayCampaign).
    private static bool IsCandidateLogUpToDate(Protocol protocol, LogPosition candidateLastPosition)
    {
        if (candidateLastPosition.Index < protocol.CandidateLastIndexMin)
            return false;
        if (candidateLastPosition >= protocol.Log.LastPosition)
            return true;
        protocol.OnRefusedLaggingCandidate();
        return false;
    }

    private static void Respond(Protocol protocol, VoteRequest request, bool granted) =>
        protocol.SendAfterPersist(new VoteResponse
        {
            Header = protocol.HeaderTo(request.From),
            Granted = granted,
        });
}
