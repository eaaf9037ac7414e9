using System.Runtime.InteropServices;
using System.Text;
using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Replication;
using RaftKv.Raft.Roles;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>
/// Checks Raft's safety properties (figure 3) and the members' promises while a schedule runs. It observes every event, and fails the run if an event
/// contradicts the history so far.
/// </summary>
internal sealed class Claims(IReadOnlyList<TestMember> members, Func<NodeId, long> incarnation, bool leases)
{
    private readonly LeadershipChecker _leadership = new(leases);
    private readonly Dictionary<Term, NodeId> _leaders = [];
    private readonly Dictionary<LogPosition, (LogPosition Previous, ReadOnlyMemory<byte> Payload)> _entries = [];
    private readonly List<Entry> _committed = [];
    private readonly Dictionary<(NodeId Voter, long Incarnation, Term Term), NodeId> _votes = [];
    private readonly Dictionary<(NodeId Node, long Request), LogIndex> _reads = [];
    private readonly Dictionary<NodeId, LogIndex> _commits = [];
    private readonly Dictionary<NodeId, LogIndex> _configurations = [];
    private readonly Dictionary<LogIndex, Term> _committedTerms = [];
    private readonly Dictionary<LogIndex, Term> _committedIn = [];
    private readonly Dictionary<NodeId, Role> _roles = [];
    private readonly Dictionary<string, int> _proposed = [];
    private readonly SortedSet<(int, int)> _formats = [];
    private readonly Dictionary<(NodeId Follower, Term Term), LogIndex> _reports = [];

    public LogIndex CommittedMax { get; private set; }

    /// <summary>The number of committed configurations.</summary>
    public int ConfigurationCount => _committed.Count(entry => entry.Kind == EntryKind.Configuration);

    /// <summary>The number of formats that the group was raised to.</summary>
    public int FormatCount => _formats.Count;

    /// <summary>How often a follower was the first to commit an entry.</summary>
    public int FollowerCommitCount { get; private set; }

    public int ElectionCount => _leaders.Count;

    /// <summary>Checks Log Matching: a position always has the same entry and the same predecessor.</summary>
    public void Wrote(TestMember member, PersistBatch batch)
    {
        foreach (Entry entry in batch.Entries.Span)
        {
            LogPosition previous = member.Disk.PositionAt(entry.Index.Previous);
            if (_entries.TryAdd(entry.Position, (previous, entry.Payload)))
                continue;
            (LogPosition Previous, ReadOnlyMemory<byte> Payload) known = _entries[entry.Position];
            Require(known.Previous == previous && AreEqual(known.Payload, entry.Payload), "log matching");
        }
    }

    /// <summary>Checks that no vote or acknowledgement is sent before it is durable.</summary>
    public void Sent(TestMember member, Message message)
    {
        HardState disk = member.Disk.HardState;
        _leadership.Sent(member, message);
        if (message is VoteResponse { Granted: true })
        {
            bool durable = disk.Term > message.Term || (disk.Term == message.Term && disk.VotedFor == message.To);
            Require(durable, "a vote leaves after it is durable");
            Require(
                _votes.TryAdd((member.Id, message.Incarnation, message.Term), message.To)
                    || _votes[(member.Id, message.Incarnation, message.Term)] == message.To,
                "one vote per term");
        }
        if (message is AppendResponse append)
        {
            bool durable = member.Disk.Last >= append.Match || disk.Term > message.Term;
            Require(durable, "an acknowledgement leaves after its entries are durable");
        }
        if (message is VoteRequest vote)
            Require(member.Disk.Holds(vote.Last) || disk.Term > message.Term, "a campaign states a durable log");
        if (message is DurabilityReport report)
            Require(member.Disk.Holds(new LogPosition(report.Term, report.Index)), "a report leaves after its entries are durable");
        if (message is ReadIndexResponse response)
            Require(response.Index <= member.Core.Commit, "a confirmed read's index is committed");
        if (message is TimeoutNow)
            RequireCaughtUp(member.Core.Protocol, message);
        if (message is not (PreVoteRequest or PreVoteResponse))
            Require(disk.Term >= message.Term, "a message leaves after its term is durable");
    }

    /// <summary>Checks State Machine Safety: all members apply the same entry at an index.</summary>
    public void Applied(TestMember member, Entry entry)
    {
        Require(member.Disk.Holds(entry.Position), "only durable entries are applied");
        if (entry.Index.Value <= _committed.Count)
        {
            Entry known = _committed[(int)entry.Index.Value - 1];
            Require(known.Position == entry.Position && AreEqual(known.Payload, entry.Payload), "state machine safety");
            return;
        }
        Require(entry.Index.Value == _committed.Count + 1, "entries are applied in order");
        _committed.Add(entry);
        if (entry.Kind == EntryKind.Command && !entry.Payload.IsEmpty)
            Require(--CollectionsMarshal.GetValueRefOrAddDefault(_proposed, TextOf(entry.Payload), out _) >= 0, "a command is applied once");
    }

    /// <summary>Records proposals. A command must not be applied more often than it was proposed, even if messages are duplicated.</summary>
    public void Proposed(ReadOnlySpan<Proposal> proposals)
    {
        foreach (ref readonly Proposal proposal in proposals)
            CollectionsMarshal.GetValueRefOrAddDefault(_proposed, TextOf(proposal.Payload), out _)++;
    }

    /// <summary>Advances the logical clock, so that later events are ordered after all events so far.</summary>
    public void NextStep() => _leadership.Step++;

    public void Started(TestMember member) => _leadership.Started(member.Id);

    public void Ticked(TestMember member) => _leadership.Ticked(member.Id);

    public void Received(TestMember member, Message message)
    {
        _leadership.Received(member, message);
        if (message is DurabilityReport report)
            _reports[(member.Id, report.Term)] = LogIndex.Max(report.Index, _reports.GetValueOrDefault((member.Id, report.Term)));
    }

    /// <summary>One member's evidence that a peer is gone neither deposes a leader nor breaks its lease.</summary>
    /// <param name="before">The member's status before the evidence.</param>
    public static void Reported(RaftCore core, NodeId gone, RaftStatus before)
    {
        bool mayGiveUp = gone == before.Leader && core.Protocol.Options is { PreVote: true, CheckQuorum: true, LeaseReads: false };
        Require(mayGiveUp || core.Leader == before.Leader, "a leader is given up early only on evidence about it, and only where that is safe");
        bool isQuorum = JointQuorum.VoteResult(before.Configuration, [new Ballot(before.Self, true)]) == VoteResult.Won;
        Require(isQuorum || core.Term == before.Term, "evidence at a minority raises no term");
    }

    public void ReadAsked(NodeId node, long request)
    {
        _reads[(node, request)] = CommittedMax;
        _leadership.ReadAsked(node, request);
    }

    /// <summary>Checks that a read index includes everything that was committed when the read was requested.</summary>
    /// <param name="cause">The message that completed the read, or null.</param>
    public void ReadAnswered(TestMember member, ReadResult result, Message? cause)
    {
        LogIndex committedThen = _reads[(member.Id, result.RequestId)];
        _reads.Remove((member.Id, result.RequestId));
        if (result.Outcome != ReadOutcome.Dropped)
            _leadership.ReadConfirmed(member, result.RequestId, cause);
        bool covers = result.Outcome == ReadOutcome.Dropped || result.Index >= committedThen;
        Require(covers, "a read index covers what was committed when it was asked");
        bool isLeadersIndex = cause is ReadIndexResponse response && response.Index == result.Index;
        Require(isLeadersIndex || result.Index <= member.Core.Commit, "a confirmed read's index is committed");
    }

    /// <summary>Checks a member's state after it has processed input.</summary>
    public void Observe(TestMember member)
    {
        RaftCore core = member.Core;
        LogIndex durable = core.Protocol.Log.DurableIndex;
        bool isHeld = core.Protocol.Log.TermAt(durable) is not { } durableTerm || member.Disk.Holds(new LogPosition(durableTerm, durable));
        Require(isHeld, "what a member calls durable is on its disk");
        if (core.Role == Role.Leader)
        {
            Require(_leaders.TryAdd(core.Term, member.Id) || _leaders[core.Term] == member.Id, "election safety");
            if (_roles.GetValueOrDefault(member.Id) != Role.Leader)
            {
                RequireComplete(core);
                _leadership.RequireElected(core);
            }
            RequireOneChange(core);
            RequireSpoken(core);
            RequireAcknowledged(core);
        }
        Role role = _roles.GetValueOrDefault(member.Id);
        _roles[member.Id] = core.Role;
        LogIndex before = _commits.GetValueOrDefault(member.Id);
        Require(core.Commit >= before, "the commit index never regresses");
        _commits[member.Id] = core.Commit;
        if (core.Commit > CommittedMax)
            Committed(core, role);
        _configurations[member.Id] = core.Protocol.Configurations.CurrentEntryIndex;
        bool isKnown = _committedTerms.TryGetValue(core.Commit, out Term term);
        Require(!isKnown || core.Protocol.Log.TermAt(core.Commit) is not { } held || held == term, "members commit the same entries");
    }

    /// <summary>Checks that a leader, or a follower with its report, commits first, and through an entry of their term (Raft 5.4.2).</summary>
    private void Committed(RaftCore core, Role before)
    {
        bool isReported = _reports.GetValueOrDefault((core.Protocol.Self, core.Term)) >= core.Commit;
        Require(core.Role == Role.Leader || before == Role.Leader || isReported, "a leader commits first");
        for (LogIndex index = CommittedMax.Next; index <= core.Commit; index = index.Next)
        {
            if (core.Protocol.Log.TermAt(index) is { } term)
                _committedTerms[index] = term;
            _committedIn[index] = core.Term;
        }
        CommittedMax = core.Commit;
        if (isReported)
        {
            FollowerCommitCount++;
            Require(_committedTerms[core.Commit] == core.Term, "a follower commits reported entries of its own term only");
            LogPosition position = new(core.Term, core.Commit);
            Require(IsOnQuorum(position, core.ConfigurationAt(core.Commit)), "a committed entry is durable on a quorum");
        }
        if (core.Role != Role.Leader)
            return;
        Require(_committedTerms[core.Commit] == core.Term, "a leader counts copies of entries of its own term only");
        RequireOnQuorum(core);
    }

    /// <summary>Records a crash, which loses volatile state such as the commit index.</summary>
    public void Crashed(TestMember member)
    {
        _commits[member.Id] = LogIndex.Zero;
        _roles[member.Id] = Role.Follower;
    }

    // A witness keeps no payloads.
    private static bool AreEqual(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) => one.IsEmpty || other.IsEmpty || one.Equals(other);

    private static string TextOf(ReadOnlyMemory<byte> payload) => Encoding.UTF8.GetString(payload.Span);

    // Checks Leader Completeness. A leader of an earlier term that is elected late need not have entries committed in later terms.
    private void RequireComplete(RaftCore leader)
    {
        foreach (Entry entry in _committed)
        {
            bool isLater = _committedIn.GetValueOrDefault(entry.Index) > leader.Term;
            bool holds = isLater || entry.Index < leader.Protocol.Log.Base.Index || leader.Protocol.Log.Contains(entry.Position);
            Require(holds, "leader completeness");
        }
    }

    // Checks that a transfer's target has the whole log. A target in a later term is exempt, because its log may have been overwritten.
    private void RequireCaughtUp(Protocol leader, Message order)
    {
        TestMember target = members.First(member => member.Id == order.To);
        bool isExempt = target.Disk.HardState.Term > order.Term || !leader.Configuration.Admits(target.Id, incarnation(target.Id));
        // A leader that falls behind hands over without its backlog, and abstains meanwhile.
        if (leader.IsAbstaining)
            Require(isExempt || target.Disk.Last >= leader.CommitIndex, "who takes over from a slow leader holds every committed entry");
        else
            Require(isExempt || target.Disk.Holds(leader.Log.LastPosition), "who is told to campaign holds the whole log");
    }

    private static void RequireOneChange(RaftCore leader)
    {
        ConfigurationHistory history = leader.Protocol.Configurations;
        Require(history.CountAfter(leader.Commit) <= 1, "one configuration change at a time");
        bool isOwn = history.CurrentEntryIndex > leader.Commit && leader.Protocol.Log.TermAt(history.CurrentEntryIndex) == leader.Term;
        // An entry that only repeats the initial configuration for later members is not a change.
        bool isChange = !history.Current.Equals(history.ConfigurationAt(history.CurrentEntryIndex.Previous));
        bool mayChange = leader.Protocol.Log.TermAt(leader.Commit) == leader.Term;
        Require(!isOwn || !isChange || mayChange, "no configuration change before a commit in the term");
    }

    // Checks that every member supports a raised format. Schedules never downgrade, so a member keeps supporting the format.
    private void RequireSpoken(RaftCore leader)
    {
        ConfigurationHistory history = leader.Protocol.Configurations;
        Configuration before = history.ConfigurationAt(history.CurrentEntryIndex.Previous);
        Require(history.Current.Format.IsAtLeast(before.Format), "the format never goes down");
        if (history.CurrentEntryIndex <= leader.Commit || history.Current.Format == before.Format)
            return;
        bool isSpoken = members.All(member => !history.Current.IsMember(member.Id) || HasNeverResponded(member.Id)
            || member.Core.Protocol.Options.Formats.Covers(history.Current.Format));
        Require(isSpoken, "a format is raised once every member speaks it");
        _formats.Add((history.Current.Format.Library, history.Current.Format.Machine));

        // The leader does not wait for such an initial voter (docs/internals/members.md). Any response would have recorded its disk's identity.
        bool HasNeverResponded(NodeId member) =>
            history.Current.IsVoter(member) && history.Current.IncarnationOf(member) == 0 && history.Current.IncarnationOf(leader.Protocol.Self) != 0;
    }

    private void RequireAcknowledged(RaftCore leader)
    {
        foreach (PeerProgress peer in ((LeaderRole)leader.Protocol.Role).Replicator.Peers)
        {
            if (leader.Protocol.Log.TermAt(peer.MatchIndex) is not { } term
                || members.FirstOrDefault(member => member.Id == peer.Id) is not { } member)
                continue;
            bool isExempt = member.Disk.HardState.Term > leader.Term
                || !leader.Protocol.Configuration.Admits(member.Id, incarnation(member.Id));
            bool isHeld = isExempt || member.Disk.Holds(new LogPosition(term, peer.MatchIndex));
            Require(isHeld, "what a leader counts as acknowledged is on the member's disk");
        }
    }

    private void RequireOnQuorum(RaftCore core)
    {
        LogPosition position = new(core.Protocol.Log.TermAt(core.Commit) ?? default, core.Commit);
        // A configuration appended in this step may have come before or after the commit.
        LogIndex latest = core.Protocol.Configurations.CurrentEntryIndex;
        bool isNew = latest > core.Commit && latest > _configurations.GetValueOrDefault(core.Status.Self);
        bool isWon = IsOnQuorum(position, core.Protocol.Configuration) || (isNew && IsOnQuorum(position, core.ConfigurationAt(core.Commit)));
        Require(isWon, "a committed entry is durable on a quorum");
    }

    // Whether a quorum stores an entry. A member that acknowledged the entry and then lost its disk still counts while the configuration records its
    // old disk, because its votes are ignored.
    private bool IsOnQuorum(LogPosition position, Configuration configuration)
    {
        Ballot[] holders =
        [
            .. members.Select(member => new Ballot(
                member.Id, member.Disk.Holds(position) || !configuration.Admits(member.Id, incarnation(member.Id)))),
        ];
        return JointQuorum.VoteResult(configuration, holders) == VoteResult.Won;
    }

    private static void Require(bool condition, string claim)
    {
        if (!condition)
            throw new ClaimViolatedException(claim);
    }
}
