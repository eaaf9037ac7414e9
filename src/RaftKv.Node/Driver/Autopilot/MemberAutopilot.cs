using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>
/// Each member's side of health reporting and automatic membership. Reports to the leader and keeps the leader's response. On the leader, it also
/// runs a <see cref="LeaderAutopilot"/>.
/// </summary>
internal sealed class MemberAutopilot(
    DriverContext context, LeadershipTransferManager leadershipTransfer, MembershipManager membership, AvailabilityWarningTracker warnings)
{
    private readonly NodeDriverOptions _options = context.Options;
    private LeaderAutopilot? _leaderAutopilot;
    private LeaderHealthReport? _lastLeaderReport;
    private bool _isExitAllowedByLeader;

    // The first and the last tick of the current period in which leaders' reports have arrived regularly.
    private (long Since, long Last)? _leaderContactPeriod;

    // The learners that existed when a leader last reported that none could be promoted. The list outlives that leader: after a shutdown of the whole
    // cluster, the last voter must not wait for learners that have exited.
    private NodeId[]? _leavingLearners;

    /// <summary>The cluster's health, or null until the current leader has reported it.</summary>
    public ClusterHealth? Health => CurrentTermLeaderReport?.Health;

    /// <summary>Whether this member is a spare, which means that no promotion to voter is pending. Always true with manual membership.</summary>
    public bool IsSpareLearner => !HasAutomaticMembership || ReportForThisSession is { IsSpareLearner: true };

    /// <summary>Whether a leader has allowed this member to stop, because it is not a voter or no other member can replace it as a voter.</summary>
    public bool IsExitAllowedByLeader => !HasAutomaticMembership || _isExitAllowedByLeader;

    /// <summary>Whether this member's exit may cost the cluster its quorum, and waiting for a replacement could prevent that.</summary>
    /// <remarks>The member also checks this locally, because the leader may be missing or newly elected.</remarks>
    public bool IsNeededForQuorum => CanHandOverVoterRole && ReportForThisSession is not { HasQuorumWithoutMember: true };

    /// <summary>Whether no handover is pending, either of this member's voter role or of the leadership.</summary>
    public bool IsHandOverDone => !HasAutomaticMembership || (!CanHandOverVoterRole && CurrentTermLeaderReport is { IsLeaderLeaving: false });

    private bool HasAutomaticMembership => _options.Voters > 0;

    private bool IsHandingOver => HasAutomaticMembership && context.Lifecycle.HandoverStartTick is not null;

    private bool IsStopping => HasAutomaticMembership && context.Lifecycle.IsStopRequested;

    private LeaderHealthReport? CurrentTermLeaderReport =>
        _lastLeaderReport?.Term == context.Core.Term && context.Core.Leader != NodeId.None ? _lastLeaderReport : null;

    private LeaderHealthReport? ReportForThisSession => CurrentTermLeaderReport?.SessionId == _options.Session ? CurrentTermLeaderReport : null;

    private Configuration LatestConfiguration => membership.Configuration;

    private bool CanHandOverVoterRole
    {
        get
        {
            (Configuration latestConfiguration, Configuration committedConfiguration) =
                (LatestConfiguration, context.Core.ConfigurationAt(context.Core.Commit));
            if (!HasAutomaticMembership || !(latestConfiguration.IsVoter(_options.Self) || committedConfiguration.IsVoter(_options.Self)))
                return false;
            bool areVotersChanging = latestConfiguration.IsJoint || committedConfiguration.IsJoint
                || !(committedConfiguration.Voters.IsEmpty || latestConfiguration.Voters.SequenceEqual(committedConfiguration.Voters));
            return areVotersChanging || latestConfiguration.Voters.Length > _options.Voters
                || latestConfiguration.Learners.ToArray().Except(_leavingLearners ?? []).Any();
        }
    }

    private MemberStatusReport LocalReport => new(
        _options.Session, IsStopping || (IsHandingOver && LatestConfiguration.IsVoter(_options.Self)), _options.Zone)
    {
        IsDraining = IsHandingOver && !IsStopping,
        PodOrdinal = _options.PodOrdinal,
        UptimeInElectionTimeouts = (ushort)Math.Min(ushort.MaxValue, (context.State.CurrentTick - LeaderContactStartTick) / _options.ElectionTicks),
    };

    private long LeaderContactStartTick =>
        _leaderContactPeriod is var (firstContactTick, lastContactTick)
            && context.State.CurrentTick - lastContactTick <= FailureDetector.FailoverElectionTimeouts * _options.ElectionTicks
            ? firstContactTick
            : context.State.CurrentTick;

    /// <summary>Notifies the leader immediately that the application has begun to shut down but still uses the member.</summary>
    public void OnDraining()
    {
        if (HasAutomaticMembership)
            ReportShutdown();
        else
            leadershipTransfer.AttemptTransfer(context.Core);
    }

    /// <summary>Notifies the leader immediately that a stop was requested, so that the leader does not promote this member.</summary>
    public void OnStopping()
    {
        if (HasAutomaticMembership)
            ReportShutdown();
    }

    public void OnReport(NodeId from, ReadOnlySpan<byte> bytes)
    {
        if (MemberStatusReport.Decode(bytes) is { } memberReport)
        {
            GetOrCreateLeaderAutopilot()?.RecordReport(from, memberReport);
            if (memberReport.IsShuttingDown)
                warnings.OnStopAnnounced(from);
        }
        else if (LeaderHealthReport.Decode(bytes) is { } leaderReport && from == context.Core.Leader && leaderReport.Term == context.Core.Term)
        {
            ApplyLeaderReport(leaderReport);
        }
    }

    public void Tick()
    {
        if (context.State.IsQuiesced)
            return;
        if (GetOrCreateLeaderAutopilot() is { } leaderAutopilot)
        {
            leaderAutopilot.Tick(LocalReport);
            ApplyLeaderReport(leaderAutopilot.ReportToSelf);
            return;
        }

        // Report at every tick until the leader responds, and during a shutdown, because the policy waits for those reports. A zone can be reported
        // later. With manual membership, report only to get the cluster's health in response.
        bool isUrgent = HasAutomaticMembership && (ReportForThisSession is null || IsStopping || IsHandingOver);
        if (isUrgent || (context.State.CurrentTick % _options.ElectionTicks == 0 && (HasAutomaticMembership || Health is null)))
            SendReportToLeader();
    }

    private LeaderAutopilot? GetOrCreateLeaderAutopilot() => _leaderAutopilot = context.Core.Role != Role.Leader ? null
        : _leaderAutopilot?.Term == context.Core.Term ? _leaderAutopilot
        : new LeaderAutopilot(context, leadershipTransfer);

    private void ReportShutdown()
    {
        context.Core.Wake();
        SendReportToLeader();
    }

    private void ApplyLeaderReport(LeaderHealthReport? report)
    {
        _lastLeaderReport = report;
        _leaderContactPeriod = (LeaderContactStartTick, context.State.CurrentTick);
        _isExitAllowedByLeader |= IsStopping && report is { MemberMayExit: true } && report.SessionId == _options.Session;
        if (HasAutomaticMembership && report is not null)
            _leavingLearners = report.HasNoReplacementVoter ? LatestConfiguration.Learners.ToArray() : null;
    }

    private void SendReportToLeader()
    {
        if (context.Core.Leader != NodeId.None && context.Core.Leader != _options.Self)
            context.Transport.SendDatagram(context.Core.Leader, ReportChannel.Of(_options.Group), LocalReport.Encode());
    }
}
