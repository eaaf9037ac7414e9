using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that no member deposes a leader that is still in contact with a quorum (thesis 4.2.3 and 9.6). A member may raise its term only after a
/// quorum has received its pre-vote request while out of contact with a leader. Contact is derived from the members' inputs and messages, not from
/// their own state.
/// </summary>
internal sealed class DisruptiveElectionChecker
{
    private static readonly int ElectionTicks = new RaftOptions { Self = default }.ElectionTicks;

    private readonly Dictionary<NodeId, LastHeartbeatState> _lastHeartbeatByMember = [];
    private readonly HashSet<(NodeId Voter, NodeId Candidate, Term Term)> _grantablePreVotes = [];

    /// <summary>Called before a member handles an input.</summary>
    public void OnInput(NodeId member, RaftCore core, NodeInput input)
    {
        LastHeartbeatState? lastHeartbeat = _lastHeartbeatByMember.GetValueOrDefault(member);
        switch (input)
        {
            case TickInput when lastHeartbeat is not null:
                lastHeartbeat.TicksSinceHeartbeat++;
                break;
            case PeerGoneInput peerGone when peerGone.Peer == lastHeartbeat?.Heartbeat.From:
                _lastHeartbeatByMember.Remove(member);
                break;
            case MessagesInput { Messages: [Heartbeat { Round: > 0 } heartbeat] } when heartbeat.Term >= core.Term:
                _lastHeartbeatByMember[member] = new LastHeartbeatState(heartbeat);
                break;
            case MessagesInput { Messages: [PreVoteRequest request] } when !IsInContactWithLeader(core, lastHeartbeat):
                _grantablePreVotes.Add((member, request.From, request.Term));
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// A heartbeat counts as contact only once it is answered, because a member drops messages while it repairs its log or installs a snapshot.
    /// </summary>
    public void OnSend(Message message)
    {
        if (message is HeartbeatResponse response && _lastHeartbeatByMember.GetValueOrDefault(response.From) is { } lastHeartbeat)
            lastHeartbeat.IsAcknowledged |= (response.Term, response.Round) == (lastHeartbeat.Heartbeat.Term, lastHeartbeat.Heartbeat.Round);
    }

    public void OnCrashed(NodeId member) => _lastHeartbeatByMember.Remove(member);

    /// <summary>A member has won its pre-vote and raised its term.</summary>
    public void CheckCampaign(NodeId candidate, RaftCore core, Term term)
    {
        Configuration configuration = core.Status.Configuration;
        if (!HasPreVoteQuorum(configuration.Voters.ToArray()) || (configuration.IsJoint && !HasPreVoteQuorum(configuration.VotersOutgoing.ToArray())))
            throw new SimulationException($"Member {candidate} starts an election in term {term} although a quorum was in contact with its leader.");

        bool HasPreVoteQuorum(NodeId[] voters) =>
            2 * voters.Count(voter => voter == candidate || _grantablePreVotes.Contains((voter, candidate, term))) > voters.Length;
    }

    private static bool IsInContactWithLeader(RaftCore core, LastHeartbeatState? lastHeartbeat) =>
        core.Role == Role.Leader
            || (lastHeartbeat is { IsAcknowledged: true } && lastHeartbeat.TicksSinceHeartbeat < ElectionTicks
                && lastHeartbeat.Heartbeat.Term == core.Term);

    private sealed class LastHeartbeatState(Heartbeat heartbeat)
    {
        public Heartbeat Heartbeat => heartbeat;

        public int TicksSinceHeartbeat { get; set; }

        public bool IsAcknowledged { get; set; }
    }
}
