using RaftKv.Node.Driver.Shutdown;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>Tracks the members for one term of a leader, from their Raft responses and their reports.</summary>
/// <param name="options">The driver's options.</param>
/// <param name="commitIndex">The commit index at the start of the term.</param>
internal sealed class FailureDetector(NodeDriverOptions options, LogIndex commitIndex)
{
    /// <summary>The election timeouts that a change of the leader may take without interrupting the members' records of stability.</summary>
    public const int FailoverElectionTimeouts = 5;

    // Election timeouts for which a member must stay fit to vote before it counts as stable (proven). That is three minutes by default, which is
    // longer than a pod with a failing liveness probe runs.
    private const int StableAfterElectionTimeouts = 180;

    private readonly Dictionary<NodeId, MemberStatusReport> _reports = [];
    private readonly Dictionary<NodeId, long> _eligibleSinceTick = [];
    private readonly Dictionary<NodeId, long> _stoppingSinceTick = [];
    private readonly Dictionary<NodeId, long> _behindSinceTick = [];
    private readonly HashSet<NodeId> _membersAllowedToExit = [];
    private readonly HashSet<NodeId> _crashedMembers = [];

    // For how many ticks each member was stable before this term. Otherwise every change of the leader would make all members unproven.
    private readonly Dictionary<NodeId, long> _stableTicksBeforeTerm = [];

    // The zones in which a long-running voter has recently shut down, each with its number of voters before that.
    private readonly Dictionary<string, (int Voters, long Tick)> _zonesWithStoppedVoter = [];
    private long? _firstAssessmentTick;

    // The commit index of one to two election timeouts ago. A member below it counts as behind. _nextCaughtUpIndexMin holds its replacement.
    private LogIndex _caughtUpIndexMin = commitIndex;
    private (long Tick, LogIndex Commit) _nextCaughtUpIndexMin = (0, commitIndex);

    private long StableAfterTicks => (long)StableAfterElectionTimeouts * options.ElectionTicks;

    /// <summary>Returns a member's latest report, or null.</summary>
    public MemberStatusReport? LatestReportOf(NodeId member) => _reports.GetValueOrDefault(member);

    /// <summary>
    /// Records a member's report. A shutdown is never undone, so a report of the same session with an earlier phase is stale and ignored.
    /// </summary>
    public void RecordReport(NodeId member, MemberStatusReport report)
    {
        if (LatestReportOf(member) is { } previousReport && previousReport.SessionId != report.SessionId)
        {
            ForgetMember(member);
            if (!previousReport.IsShuttingDown)
                _crashedMembers.Add(member);
        }
        if (ShutdownPhase(report) >= ShutdownPhase(LatestReportOf(member)))
            _reports[member] = report;
    }

    /// <summary>Records that a stopping member was allowed to exit.</summary>
    public void MarkAllowedToExit(NodeId member) => _membersAllowedToExit.Add(member);

    /// <summary>Forgets everything about a member that has left the configuration.</summary>
    public void ForgetRemovedMember(NodeId member)
    {
        ForgetMember(member);
        // Unlike the other records, these survive the member's restart: a voter that restarts before it has caught up is still failing.
        _behindSinceTick.Remove(member);
        _crashedMembers.Remove(member);
    }

    /// <summary>Returns a view of all members, ordered by ID. The leader is included through its own report.</summary>
    public MemberHealth[] AssessMembers(RaftStatus status, long nowTick)
    {
        Configuration configuration = status.Configuration;
        _firstAssessmentTick ??= nowTick;
        if (nowTick - _nextCaughtUpIndexMin.Tick >= options.ElectionTicks)
            (_caughtUpIndexMin, _nextCaughtUpIndexMin) = (_nextCaughtUpIndexMin.Commit, (nowTick, status.Commit));
        ForgetRemovedMembers(_reports, configuration);
        ForgetRemovedMembers(_behindSinceTick, configuration);
        PeerStatus localStatus =
            new(status.Self, PeerState.Replicate, status.Last.Index, default, 0, 0, Active: true, status.Formats) { HasAnswered = true };
        // No LINQ here, because a host may lead thousands of groups.
        MemberHealth[] members = new MemberHealth[status.Peers.Count + 1];
        int memberCount = 0;
        for (int i = 0; i < members.Length; i++)
        {
            PeerStatus peer = i < status.Peers.Count ? status.Peers[i] : localStatus;
            if (configuration.IsMember(peer.Peer))
                members[memberCount++] = AssessMember(peer, configuration, nowTick);
        }
        Array.Resize(ref members, memberCount);
        Array.Sort(members, static (left, right) => left.Id.CompareTo(right.Id));
        TrackZonesWithStoppedVoter(members, nowTick);
        return members;
    }

    private void ForgetRemovedMembers<T>(Dictionary<NodeId, T> records, Configuration configuration)
    {
        foreach ((NodeId member, _) in records)
        {
            if (!configuration.IsMember(member))
                ForgetRemovedMember(member);
        }
    }

    private void TrackZonesWithStoppedVoter(MemberHealth[] members, long nowTick)
    {
        foreach (MemberHealth member in members)
        {
            if (member is { HasVote: true, IsStopping: true, Zone: { } zone } && member.LeaderContactTicks >= StableAfterTicks)
                _zonesWithStoppedVoter.TryAdd(zone, (members.Count(other => other.HasVote && other.Zone == zone), nowTick));
        }
        foreach ((string zone, (int voterCount, long tick)) in _zonesWithStoppedVoter)
        {
            int remainingVoterCount = members.Count(member => member is { HasVote: true, IsStopping: false } && member.Zone == zone);
            if (remainingVoterCount >= voterCount || nowTick - tick > StableAfterTicks)
                _zonesWithStoppedVoter.Remove(zone);
        }
    }

    // A member's own report counts only if the member is steady from the beginning of the term, and only for as long as it stays steady.
    private long UpdateStableTicks(NodeId member, long? eligibleTicks, long uptimeTicks, long nowTick)
    {
        if (eligibleTicks is null)
            _stableTicksBeforeTerm.Remove(member);
        else if (eligibleTicks == 0 && nowTick - _firstAssessmentTick <= FailoverElectionTimeouts * options.ElectionTicks)
            _stableTicksBeforeTerm[member] = uptimeTicks;
        return (eligibleTicks ?? 0) + _stableTicksBeforeTerm.GetValueOrDefault(member);
    }

    private MemberHealth AssessMember(PeerStatus peer, Configuration configuration, long nowTick)
    {
        MemberStatusReport? report = LatestReportOf(peer.Peer);
        bool isBehind = peer.HasAnswered && (peer.State == PeerState.Snapshot || peer.Match < _caughtUpIndexMin);
        bool isEligibleAsVoter = peer.HasAnswered && peer.SilentTicks < options.ElectionTicks && !isBehind && peer.Match > LogIndex.Zero
            && report is { IsShuttingDown: false } && configuration.IncarnationOf(peer.Peer) != 0
            && peer.Formats?.Covers(configuration.Format) == true;
        long? eligibleTicks = TrackConditionTicks(_eligibleSinceTick, peer.Peer, isEligibleAsVoter, nowTick);
        long uptimeTicks = (long)(report?.UptimeInElectionTimeouts ?? 0) * options.ElectionTicks;
        long stableTicks = UpdateStableTicks(peer.Peer, eligibleTicks, uptimeTicks, nowTick);
        if (stableTicks >= StableAfterTicks)
            _crashedMembers.Remove(peer.Peer);
        // A witness that is still joining has no vote either.
        MemberKind kind = configuration.Joining.Contains(peer.Peer) ? MemberKind.Joining : MemberKindResolver.Of(peer.Peer, configuration);
        return new MemberHealth(peer.Peer, kind)
        {
            IsLeader = peer.Peer == options.Self,
            UnreachableTicks = peer.SilentTicks,
            IsUnreachable = peer.SilentTicks >= (peer.HasAnswered ? 2 : 1) * options.ElectionTicks,
            IsBehind = isBehind,
            BehindTicks = TrackConditionTicks(_behindSinceTick, peer.Peer, isBehind, nowTick) ?? 0,
            IsStopping = report is { IsShuttingDown: true },
            IsDraining = report is { IsDraining: true },
            StoppingTicks = TrackConditionTicks(_stoppingSinceTick, peer.Peer, report is { IsShuttingDown: true }, nowTick) ?? 0,
            MayExit = _membersAllowedToExit.Contains(peer.Peer),
            // Only a member that is responding right now may be promoted.
            TicksEligibleAsVoter = peer.SilentTicks <= 2 * options.HeartbeatTicks ? eligibleTicks : null,
            IsStablyEligibleAsVoter = stableTicks >= StableAfterTicks,
            TicksEligibleAcrossTerms = stableTicks,
            LeaderContactTicks = Math.Max(uptimeTicks, stableTicks),
            HasCrashedRecently = _crashedMembers.Contains(peer.Peer),
            IsInZoneWithStoppedVoter = report?.Zone is { } zone && _zonesWithStoppedVoter.ContainsKey(zone),
            Zone = report?.Zone,
            PodOrdinal = report?.PodOrdinal,
        };
    }

    // Returns for how many ticks a condition has held without interruption, or null if it does not hold.
    private static long? TrackConditionTicks(Dictionary<NodeId, long> startTickByMember, NodeId member, bool condition, long nowTick)
    {
        if (!condition)
        {
            startTickByMember.Remove(member);
            return null;
        }
        startTickByMember.TryAdd(member, nowTick);
        return nowTick - startTickByMember[member];
    }

    private static int ShutdownPhase(MemberStatusReport? report) => report is { IsDraining: true } ? 1 : report is { IsStopping: true } ? 2 : 0;

    private void ForgetMember(NodeId member)
    {
        _reports.Remove(member);
        _eligibleSinceTick.Remove(member);
        _stableTicksBeforeTerm.Remove(member);
        _stoppingSinceTick.Remove(member);
        _membersAllowedToExit.Remove(member);
    }
}
