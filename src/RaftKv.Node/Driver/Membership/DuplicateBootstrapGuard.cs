using RaftKv.Diagnostics;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>
/// Keeps an initial member with an empty log from bootstrapping the group a second time. The member cannot tell a first start from a lost disk, so it
/// queries the others. While any of them has the group's data, or the <see cref="NewStoreChecks"/> of any member object, this member does not help
/// to elect a member with an empty log.
/// </summary>
/// <remarks>
/// A member's report that it has data stays valid while it is down, because it may have been stopped for a recovery from its data. Only its own
/// report of an empty log cancels that. The same holds for an objection. Unreachable members are waited for only if they may have an objection of
/// their own, so otherwise a quorum is enough to bootstrap. Tests: SecondBootstrapTests, SlowSurvivorTests, NewerTruthScenario.
/// </remarks>
internal sealed class DuplicateBootstrapGuard
{
    // How many election timeouts to wait for a member that has not responded and is not known to be unreachable.
    private const int ResponseWaitElectionTimeouts = 3;

    // The longer wait for a member that accepts connections, which may be paused, overloaded or still opening its log. The wait is bounded because a
    // proxy may accept connections for a member that has never started.
    private const int LongWaitElectionTimeouts = 60;

    private static readonly LogIndex FirstEntryIndex = new(1);

    private readonly DriverContext _context;
    private readonly Configuration _initialConfiguration;
    private readonly SortedSet<NodeId> _membersYetToRespond = [];
    private readonly SortedSet<NodeId> _unreachableMembers = [];
    private readonly SortedSet<NodeId> _membersWithEmptyLog = [];
    private readonly SortedSet<NodeId> _objectingMembers = [];

    // The members that have the group's data, each with an index that is committed there.
    private readonly SortedDictionary<NodeId, LogIndex> _membersWithData = [];
    private NodeId[] _awaitedMembers = [];
    private LogIndex _candidateLogIndexMin;
    private bool _isGuardLifted;
    private bool _hasKnownLeader;

    public DuplicateBootstrapGuard(DriverContext context, RaftStatus initialStatus)
    {
        (_context, _initialConfiguration) = (context, initialStatus.Configuration);
        _isGuardLifted = !StartPolicy.QueriesOtherMembers(
            _initialConfiguration.IsVoter(initialStatus.Self), hasEntries: initialStatus.Last.Index != LogIndex.Zero);
        if (_isGuardLifted)
            return;
        _membersYetToRespond.UnionWith(_initialConfiguration.Members().Where(member => member != initialStatus.Self));
        UpdateCandidateLogIndexMin();
    }

    /// <summary>Why this member does not bootstrap, and the remedy. Null if nothing prevents it.</summary>
    public string? BootstrapBlockedReason { get; private set; }

    /// <summary>Whether this member's own checks object, or have not finished. Its notices tell the other members.</summary>
    public bool HasObjection { get; private set; }

    /// <summary>Handles another node's membership notice.</summary>
    public void OnAnnouncement(NodeId from, MemberNotice announcement)
    {
        if (_isGuardLifted)
            return;
        _membersYetToRespond.Remove(from);
        if (announcement.Index == LogIndex.Zero && _initialConfiguration.IsVoter(from))
            _membersWithEmptyLog.Add(from);
        else
            _membersWithEmptyLog.Remove(from);
        if (announcement.ObjectsToBootstrap && _initialConfiguration.IsMember(from) && !_context.Options.IgnoresOthersObjections)
            _objectingMembers.Add(from);
        else
            _objectingMembers.Remove(from);
        // A recorded incarnation also proves that the sender has data, because incarnations are recorded only after an entry has been committed.
        if (announcement.Index == LogIndex.Zero)
            _membersWithData.Remove(from);
        else if (announcement.IsCommitted || !announcement.Configuration.Incarnations.IsEmpty)
            MarkHasData(from, announcement.IsCommitted ? announcement.Index : FirstEntryIndex);
        UpdateCandidateLogIndexMin();
    }

    public void OnLeaderChanged(NodeId leader)
    {
        if (!_hasKnownLeader && leader == _context.Options.Self)
            _context.Host.OnElectedFirst();
        _hasKnownLeader |= leader != NodeId.None;
    }

    /// <summary>Records that a member is unreachable.</summary>
    public void MarkUnreachable(NodeId member)
    {
        if (_membersYetToRespond.Contains(member))
            _unreachableMembers.Add(member);
    }

    public void Tick()
    {
        if (_isGuardLifted)
            return;
        (RaftCore core, NodeDriverOptions options) = (_context.Core, _context.Options);
        bool isAdmitted = options.Incarnation != 0 && core.ConfigurationAt(core.Commit).IncarnationOf(options.Self) == options.Incarnation;
        _isGuardLifted = isAdmitted || (core.Commit > LogIndex.Zero && core.Commit >= _candidateLogIndexMin);
        if (_isGuardLifted)
        {
            _membersWithData.Clear();
            _membersYetToRespond.Clear();
            _objectingMembers.Clear();
        }
        bool hadObjection = HasObjection;
        UpdateCandidateLogIndexMin();

        // Keep announcing the empty log, so that members that start later learn that this member has no data.
        bool shouldAnnounce = _awaitedMembers.Length > 0 || HasObjection != hadObjection
            || (_membersWithData.Count > 0 && _context.State.CurrentTick % options.ElectionTicks == 0);
        if (!shouldAnnounce || core.Leader != NodeId.None || core.Status.Last.Index != LogIndex.Zero)
            return;
        MemberNotice emptyLogAnnouncement = new(options.Group, LogIndex.Zero, IsCommitted: !HasObjection, _initialConfiguration);
        foreach (NodeId member in _initialConfiguration.Members().Except([options.Self]))
            _context.Transport.SendMembers(member, emptyLogAnnouncement);
    }

    private bool HasWaited(int electionTimeouts) => _context.State.CurrentTick >= electionTimeouts * _context.Options.ElectionTicks;

    private bool IsStillWaitingFor(NodeId member) => !HasWaited(
        _context.Options.AwaitsAllObjections || _context.Host.IsAwaitingHasDataReport(member)
            ? LongWaitElectionTimeouts
            : _unreachableMembers.Contains(member) ? 0 : ResponseWaitElectionTimeouts);

    private void MarkHasData(NodeId member, LogIndex commitIndex) =>
        _membersWithData[member] = LogIndex.Max(_membersWithData.GetValueOrDefault(member), commitIndex);

    private void UpdateCandidateLogIndexMin()
    {
        // Check who is awaited before collecting who has data. A handshake updates the two in the opposite order, so no member is missed.
        _awaitedMembers = [.. _membersYetToRespond.Where(IsStillWaitingFor)];
        foreach (NodeId memberWithData in _isGuardLifted ? [] : _context.Host.TakeMembersWithData())
            MarkHasData(memberWithData, FirstEntryIndex);
        string? objection = _isGuardLifted || _membersWithData.Count > 0 ? null : _context.Host.FindBootstrapObjection();
        HasObjection = objection is not null;
        LogIndex candidateLogIndexMin = _membersWithData.Count > 0
            ? _membersWithData.Values.Max()
            : _awaitedMembers.Length > 0 || _objectingMembers.Count > 0 || objection is not null ? FirstEntryIndex : LogIndex.Zero;
        if (candidateLogIndexMin != _candidateLogIndexMin)
            _context.Core.RequireLog(_candidateLogIndexMin = candidateLogIndexMin);
        BootstrapBlockedReason = _membersWithData.Count > 0
            ? DescribeMembersWithData()
            : objection is not null ? $"Member {_context.Options.Self} has no data, and does not bootstrap a cluster, because {objection}."
            : _objectingMembers.Count > 0 ? DescribeObjectingMembers()
            : _awaitedMembers.Length > 0 && HasWaited(ResponseWaitElectionTimeouts) ? DescribeAwaitedMembers() : null;
    }

    private string DescribeObjectingMembers() =>
        $"Member {_context.Options.Self} has no data, and does not bootstrap a cluster, because of an objection by "
        + $"{MemberListFormatter.Format(_objectingMembers)}, whose log has the cause. If the backup target there holds backups, restore them on "
        + "every member, or use an empty target.";

    private string DescribeAwaitedMembers() =>
        $"Member {_context.Options.Self} started with an empty data directory and does not bootstrap a cluster yet, because one may exist at "
        + $"{MemberListFormatter.Format(_awaitedMembers)}, "
        + (_context.Options.AwaitsAllObjections
            ? "or in a backup folder there. Start all initial members. "
            : "where connections are accepted but get no response. ")
        + $"It waits for up to {LongWaitElectionTimeouts} election timeouts.";

    private string DescribeMembersWithData()
    {
        string memberList = MemberListFormatter.Format(_membersWithData.Keys);
        (string verb, string survivorText) = _membersWithData.Count == 1 ? ("has", memberList) : ("have", "the one of them with the newest log");
        string message =
            $"Member {_context.Options.Self} started with an empty data directory and does not bootstrap a cluster, because {memberList} "
            + $"{verb} one. It waits for a leader of that cluster. If that cluster has removed it, add it as a new member.";
        bool isQuorumLost = QuorumLossDiagnosis.IsQuorumLost(
            _initialConfiguration.Voters.Length, _initialConfiguration.Voters.Length - 1 - _membersWithEmptyLog.Count);
        return isQuorumLost || HasWaited(LongWaitElectionTimeouts)
            ? $"{message} If a quorum of the voters has lost its data permanently, no leader can be elected: "
                + $"{QuorumLossDiagnosis.RecoveryAdvice(survivorText, _context.Options.SharesHost)}"
            : message;
    }
}
