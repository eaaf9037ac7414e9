using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Checks elections, leases and reads from the messages alone: votes, heartbeat rounds and read index requests.</summary>
internal sealed class LeadershipChecker(bool leases)
{
    private const int ElectionTicks = 10;

    private readonly HashSet<(NodeId Candidate, Term Term, NodeId Voter)> _votes = [];
    private readonly HashSet<(NodeId Candidate, Term Term)> _transfers = [];
    private readonly HashSet<(NodeId Leader, Term Term)> _handedOver = [];
    private readonly HashSet<(NodeId Leader, Term Term)> _soleVoters = [];
    private readonly Dictionary<(NodeId Leader, Term Term, long Round), Moment> _rounds = [];
    private readonly Dictionary<(NodeId Leader, Term Term, NodeId Voter), Moment> _echoes = [];
    private readonly Dictionary<(NodeId Node, long Session, long Sequence), long> _queries = [];
    private readonly HashSet<(NodeId Node, long Session, long Sequence)> _queriesThatMayNeedNoRound = [];
    private readonly Dictionary<NodeId, long> _newestQueriesWithReports = [];
    private readonly Dictionary<(NodeId Node, long Request), long> _reads = [];
    private readonly HashSet<(NodeId Voter, NodeId Candidate, Term Term, bool IsPreVote)> _unbound = [];
    private readonly Dictionary<NodeId, Word> _words = [];
    private readonly Dictionary<NodeId, long> _clocks = [];
    private readonly Dictionary<NodeId, long> _starts = [];

    /// <summary>A logical clock that orders the group's events.</summary>
    public long Step { get; set; }

    public void Started(NodeId node) => _starts[node] = Clock(node);

    public void Ticked(NodeId node) => _clocks[node] = Clock(node) + 1;

    public void Received(TestMember member, Message message)
    {
        RecordIfSoleVoter(member);
        switch (message)
        {
            case AppendRequest or Heartbeat or SnapshotOffer when message.Term >= member.Core.Term:
                _words[member.Id] = new Word(message.From, message.Term, Clock(member.Id));
                break;
            case PreVoteRequest when !IsBound(member, message):
                _unbound.Add((member.Id, message.From, message.Term, IsPreVote: true));
                break;
            case VoteRequest request when request.Transfer || !IsBound(member, message):
                _unbound.Add((member.Id, message.From, message.Term, IsPreVote: false));
                break;
            case DurabilityReport report when _queries.TryGetValue((report.To, report.Session, report.Sequence), out long asked):
                _newestQueriesWithReports[report.To] = Math.Max(asked, _newestQueriesWithReports.GetValueOrDefault(report.To));
                break;
            case ReadIndexRequest query when member.Core.Protocol.Configuration.IncarnationOf(query.From) != 0:
                _queriesThatMayNeedNoRound.Add((query.From, query.Session, query.Sequence));
                break;
        }
    }

    public void Sent(TestMember member, Message message)
    {
        RecordIfSoleVoter(member);
        switch (message)
        {
            case VoteRequest { Transfer: true } request:
                _transfers.Add((request.From, request.Term));
                break;
            case VoteResponse { Granted: true } vote:
                RequireUnbound(vote, isPreVote: false);
                // A granted vote may be repeated, because it cannot elect a different candidate.
                bool isNew = _votes.Add((vote.To, vote.Term, vote.From));
                RequireNoPromise(member.Id, isExempt: !isNew || _transfers.Contains((vote.To, vote.Term)));
                break;
            case PreVoteResponse { Granted: true }:
                RequireUnbound(message, isPreVote: true);
                RequireNoPromise(member.Id, isExempt: false);
                break;
            case TimeoutNow handOver:
                _handedOver.Add((handOver.From, handOver.Term));
                break;
            case Heartbeat heartbeat:
                _rounds.TryAdd((heartbeat.From, heartbeat.Term, heartbeat.Round), new Moment(Step, Clock(heartbeat.From)));
                break;
            case HeartbeatResponse response when _rounds.TryGetValue((response.To, response.Term, response.Round), out Moment start):
                if (_echoes.GetValueOrDefault((response.To, response.Term, response.From)).Step <= start.Step)
                    _echoes[(response.To, response.Term, response.From)] = start;
                break;
            case ReadIndexRequest query:
                _queries.TryAdd((query.From, query.Session, query.Sequence), Step);
                break;
            case ReadIndexResponse response:
                RequireRoundUnlessDiskIsRecorded(response);
                break;
        }
    }

    public void RequireElected(RaftCore leader)
    {
        NodeId self = leader.Status.Self;
        RequireQuorum(leader, voter => _votes.Contains((self, leader.Term, voter)), "a leader has the votes of a quorum");
    }

    public void ReadAsked(NodeId node, long request) => _reads[(node, request)] = Step;

    /// <summary>
    /// Checks that a read is confirmed by a valid lease, or by a heartbeat round or read index request that started after the read.
    /// </summary>
    public void ReadConfirmed(TestMember member, long request, Message? cause)
    {
        long requested = _reads[(member.Id, request)];
        // A report serves its reads once its index is committed, which a later message can bring about.
        bool isServed = _newestQueriesWithReports.GetValueOrDefault(member.Id, -1) >= requested
            || (cause is ReadIndexResponse response && _queries[(response.To, response.Session, response.Sequence)] >= requested);
        Require(isServed || cause is not (ReadIndexResponse or DurabilityReport), "a read is served by a question asked since");
        RaftCore core = member.Core;
        if (core.Role != Role.Leader)
            return;
        if (requested == Step && cause is null)
            RequireLease(member.Id, core);
        else
            RequireQuorum(core, voter => Echo(core, voter) is { } start && start.Step >= requested,
                "a read is confirmed by a round since it was asked");
    }

    private void RecordIfSoleVoter(TestMember member)
    {
        if (member.Core.Protocol.Configuration.Voters is [var voter] && voter == member.Id)
            _soleVoters.Add((member.Id, member.Core.Term));
    }

    // A stale read cannot expose this rule: without a recorded identity, a lost disk would deceive a heartbeat round too.
    private void RequireRoundUnlessDiskIsRecorded(ReadIndexResponse response)
    {
        (NodeId, long, long) query = (response.To, response.Session, response.Sequence);
        if (leases || _queriesThatMayNeedNoRound.Contains(query) || _soleVoters.Contains((response.From, response.Term)))
            return;
        long asked = _queries.GetValueOrDefault(query);
        Require(_echoes.Any(echo => echo.Key.Leader == response.From && echo.Key.Term == response.Term && echo.Value.Step >= asked),
            "a request from an unrecorded disk waits for a round");
    }

    private void RequireLease(NodeId self, RaftCore core)
    {
        if (JointQuorum.VoteResult(core.Protocol.Configuration, [new Ballot(self, true)]) == VoteResult.Won)
            return;
        Require(!_handedOver.Contains((self, core.Term)), "no lease outlives an order to campaign");
        // The voters of a new configuration made their promise by accepting its entry, which heartbeat responses do not show.
        if (core.Protocol.Log.TermAt(core.Protocol.Configurations.CurrentEntryIndex) == core.Term)
            return;
        RequireQuorum(core, voter => Echo(core, voter) is { } start && Clock(self) - start.Tick < ElectionTicks,
            "a lease ends after an election timeout");
    }

    private void RequireUnbound(Message vote, bool isPreVote) =>
        Require(_unbound.Contains((vote.From, vote.To, vote.Term, isPreVote)), "no vote against a leader that was just heard");

    /// <summary>Whether a member must not vote now, because it recently heard from a leader or is the leader (thesis 4.2.3 and 6.4.1).</summary>
    private bool IsBound(TestMember voter, Message request)
    {
        Protocol protocol = voter.Core.Protocol;
        if (protocol.Term == request.Term && protocol.VotedFor == request.From)
            return false;                                                      // it may repeat its vote
        bool isRecent = _words.TryGetValue(voter.Id, out Word word) && Clock(voter.Id) - word.Tick < ElectionTicks;
        bool follows = isRecent && word.Term == protocol.Term && word.Leader == protocol.Leader;
        bool isInContact = request.Term > protocol.Term && (follows || voter.Core.Role == Role.Leader);
        bool hasPromised = isRecent && word.Term < request.Term;
        return (protocol.Options.CheckQuorum && isInContact) || (protocol.Options.LeaseReads && hasPromised);
    }

    // Each member measures its promises by its own clock.
    private long Clock(NodeId node) => _clocks.GetValueOrDefault(node);

    private Moment? Echo(RaftCore core, NodeId voter) =>
        _echoes.TryGetValue((core.Status.Self, core.Term, voter), out Moment start) ? start : null;

    private void RequireNoPromise(NodeId voter, bool isExempt) =>
        Require(!leases || isExempt || Clock(voter) - _starts[voter] >= ElectionTicks,
            "no vote so soon after a start that a promise may be forgotten");

    private static void RequireQuorum(RaftCore core, Func<NodeId, bool> agrees, string claim)
    {
        Configuration configuration = core.Protocol.Configuration;
        NodeId self = core.Status.Self;
        Ballot[] ballots = [.. configuration.Members().Select(id => new Ballot(id, id == self || agrees(id)))];
        Require(JointQuorum.VoteResult(configuration, ballots) == VoteResult.Won, claim);
    }

    private static void Require(bool condition, string claim)
    {
        if (!condition)
            throw new ClaimViolatedException(claim);
    }

    private readonly record struct Moment(long Step, long Tick);

    private readonly record struct Word(NodeId Leader, Term Term, long Tick);
}
