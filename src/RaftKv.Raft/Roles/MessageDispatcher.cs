using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Validates each message's address, form and term before a role handles it. A higher term makes this member a follower, and a lower term is
/// rejected. Otherwise a deposed leader could keep replicating (Raft 5.1).
/// </summary>
internal sealed class MessageDispatcher(Protocol protocol)
{
    /// <summary>The number of invalid messages. Routine rejections, such as stale messages, are not counted.</summary>
    public long InvalidMessageCount { get; private set; }

    public ReceiveStatus Receive(Message message)
    {
        ReceiveStatus status = Validate(message);
        if (status == ReceiveStatus.Accepted)
            status = Dispatch(message);
        if (status is not (ReceiveStatus.Accepted or ReceiveStatus.Stale or ReceiveStatus.LeaderInContact or ReceiveStatus.NotForThisRole
            or ReceiveStatus.Amnesiac or ReceiveStatus.NoRoom))
        {
            InvalidMessageCount++;
            protocol.Outbox.Add(new MessageRefused { Term = protocol.Term, Status = status, From = message.From, Kind = message.Kind });
        }
        return status;
    }

    /// <inheritdoc cref="RaftCore.RespondWhileInstalling"/>
    public HeartbeatResponse? RespondDuringSnapshotInstall(Heartbeat heartbeat) =>
        Validate(heartbeat) == ReceiveStatus.Accepted && heartbeat.Term == protocol.Term && protocol.Role is FollowerRole follower
            ? follower.RespondDuringSnapshotInstall(heartbeat)
            : null;

    private ReceiveStatus Validate(Message message)
    {
        if (message.Group != protocol.Options.Group)
            return ReceiveStatus.WrongGroup;
        if (message.To != protocol.Self || message.From == protocol.Self || message.From == NodeId.None)
            return ReceiveStatus.WrongAddress;
        if (!MessageValidator.IsWellFormed(message))
            return ReceiveStatus.Malformed;
        return message.Term.Value - protocol.Term.Value > protocol.Options.TermLeapMax ? ReceiveStatus.TermTooFar : ReceiveStatus.Accepted;
    }

    private ReceiveStatus Dispatch(Message message)
    {
        if (PreventsQuiescence(message))
            protocol.Quiescence.RecordActivity();
        if (message.From == protocol.LastUnreachableLeader)
            protocol.LastUnreachableLeader = NodeId.None;
        if (IsIgnoredIfSenderLostDisk(message.Kind) && !protocol.Configuration.Admits(message.From, message.Incarnation)
            && !IsCandidateLogAhead(message))
        {
            protocol.Role.OnDiskLost(message.From, message.Incarnation);
            return ReceiveStatus.Amnesiac;
        }
        switch (message.Kind)
        {
            case MessageKind.PreVoteRequest:
                return VoteRequestHandler.Receive(protocol, (PreVoteRequest)message);
            case MessageKind.VoteRequest:
                return VoteRequestHandler.Receive(protocol, (VoteRequest)message);
            case MessageKind.PreVoteResponse:
                return Receive((PreVoteResponse)message);
            default:
                break;
        }
        if (message.Term < protocol.Term)
            return RespondToStaleTerm(message);
        if (message.Term > protocol.Term)
        {
            bool isFromLeader = message.Kind is MessageKind.AppendRequest or MessageKind.Heartbeat or MessageKind.SnapshotOffer;
            protocol.TransitionTo(Role.Follower, message.Term, isFromLeader ? message.From : NodeId.None);
        }
        return protocol.Role.Receive(message);
    }

    // Whether a message counts as activity for quiescence. Heartbeats and their responses do not, because an idle group sends them too. A quiesced
    // member does wake on a heartbeat, but not on a late response to an earlier round.
    private bool PreventsQuiescence(Message message) => message switch
    {
        Heartbeat => protocol.Quiescence.IsQuiesced,
        HeartbeatResponse response => protocol.Quiescence.IsQuiesced && response.Round == 0,
        _ => true,
    };

    // Whether a kind of message is ignored if its sender lost its disk. Raft assumes that votes and acknowledgements survive a restart (thesis 3.8),
    // so such a member must not vote, campaign or acknowledge. A leader's messages are still accepted: the group elected it, and may have readmitted
    // it in entries that this member lacks.
    private static bool IsIgnoredIfSenderLostDisk(MessageKind kind) => kind
        is MessageKind.PreVoteRequest or MessageKind.VoteRequest or MessageKind.PreVoteResponse or MessageKind.VoteResponse
        or MessageKind.AppendResponse or MessageKind.AppendRejection or MessageKind.HeartbeatResponse or MessageKind.SnapshotReport;

    // Whether a candidate's log is ahead of this member's. That log has the record of the candidate's former disk too, and the candidate campaigns
    // only if a later entry readmits it (Protocol.IsAwaitingAdmission). It may be the only member that can win. Trace: readmitted_candidate.
    private bool IsCandidateLogAhead(Message message) => message switch
    {
        PreVoteRequest request => request.Last > protocol.Log.LastPosition,
        VoteRequest request => request.Last > protocol.Log.LastPosition,
        _ => false,
    };

    private ReceiveStatus Receive(PreVoteResponse response)
    {
        if (!response.Granted && response.Term > protocol.Term)
        {
            protocol.TransitionTo(Role.Follower, response.Term, NodeId.None);
            return ReceiveStatus.Accepted;
        }
        return protocol.Role is PreCandidateRole preCandidate ? preCandidate.Receive(response) : ReceiveStatus.Stale;
    }

    /// <summary>
    /// Responds to a message from an earlier term, so that a deposed leader learns the new term (Raft 5.1). Without the response, it could act as the
    /// leader indefinitely if no member sent it a vote request.
    /// </summary>
    private ReceiveStatus RespondToStaleTerm(Message message)
    {
        if (message.Kind is MessageKind.AppendRequest or MessageKind.Heartbeat or MessageKind.SnapshotOffer)
            protocol.Send(protocol.MessagePool.RentHeartbeatResponse(protocol.HeaderTo(message.From), round: 0));
        else if (message is ProposeRequest request)
            protocol.Role.RefuseProposals(request);
        return ReceiveStatus.Stale;
    }
}
