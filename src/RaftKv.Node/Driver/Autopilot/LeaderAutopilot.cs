using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Persistence;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>
/// The leader's side of the autopilot, for one term. Assesses the members, reports the cluster's health to them, and executes the policy's decisions.
/// </summary>
internal sealed class LeaderAutopilot(DriverContext context, LeadershipTransferManager leadershipTransfer)
{
    // Election timeouts after which an unchanged report is resent, because it may have been lost.
    private const int ResendAfterElectionTimeouts = 5;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly FailureDetector _failureDetector = new(context.Options, context.Core.Commit);
    private readonly Dictionary<NodeId, (LeaderHealthReport Report, long Tick)> _sentReports = [];
    private readonly AutopilotSettings? _settings = context.Options.Voters == 0 ? null : new AutopilotSettings(
        context.Options.Voters, PromoteAfterTicks: context.Options.ElectionTicks, context.Options.ReplaceVoterTicks,
        context.Options.RemoveMemberTicks);

    private ClusterHealth? _health;
    private long _nextAssessmentTick;
    private LogIndex _commitAtLastCheck;

    // Until when the last assessment of a healthy group holds, if the configuration stays and all peers keep up.
    private (long UntilTick, Configuration? Configuration) _healthyAssessment;

    public Term Term { get; } = context.Core.Term;

    /// <summary>The leader's report to itself. Null before the first assessment.</summary>
    public LeaderHealthReport? ReportToSelf { get; private set; }

    /// <summary>Records a member's report. The response is sent after the next assessment.</summary>
    public void RecordReport(NodeId member, MemberStatusReport report)
    {
        _failureDetector.RecordReport(member, report);
        _sentReports.Remove(member);
        _healthyAssessment = default;
        if (report.IsShuttingDown)
            context.Core.Wake();
    }

    /// <param name="localReport">The leader's own member report.</param>
    public void Tick(MemberStatusReport localReport)
    {
        // With manual membership, assess only twice per election timeout, because a host may lead thousands of groups.
        if (_settings is null && _health is not null && context.State.CurrentTick < _nextAssessmentTick)
            return;
        _nextAssessmentTick = context.State.CurrentTick + _options.ElectionTicks / 2;
        if (IsStillHealthy())
            return;
        _failureDetector.RecordReport(_options.Self, localReport);
        RaftStatus status = context.Core.Status;
        MemberHealth[] members = _failureDetector.AssessMembers(status, context.State.CurrentTick);
        bool isConfigStable = status.Commit >= status.ConfigurationIndex && !status.Configuration.IsJoint;
        UpdateHealth(members, status);
        SendReports(members, status.Configuration, isConfigStable);
        if (_options.SharesHost && _settings is null && _health is { IsDegraded: false })
            _healthyAssessment = (context.State.CurrentTick + (ResendAfterElectionTimeouts * _options.ElectionTicks), status.Configuration);
        if (_settings is not null && isConfigStable && leadershipTransfer.CurrentAttemptTarget == NodeId.None
            && AutopilotMembershipPolicy.Decide(members, _settings) is { } decision)
            ExecuteDecision(decision, status.Configuration);
    }

    private bool IsStillHealthy()
    {
        RaftCore core = context.Core;
        bool isStillHealthy = context.State.CurrentTick < _healthyAssessment.UntilTick
            && ReferenceEquals(_healthyAssessment.Configuration, core.Protocol.Configuration) && core.DoAllPeersKeepUp(_commitAtLastCheck);
        _commitAtLastCheck = core.Commit;
        if (!isStillHealthy)
            _healthyAssessment = default;
        return isStillHealthy;
    }

    private void UpdateHealth(MemberHealth[] members, RaftStatus status)
    {
        // A new leader reports no health until each peer has responded or timed out.
        if (_health is null && status.Peers.Any(peer => !peer.HasAnswered && peer.SilentTicks < _options.ElectionTicks))
            return;
        ClusterHealth health = ClusterHealthEvaluator.Evaluate(members, status.Configuration, _options.Voters);
        if ((_health?.FailuresTolerated, _health?.Voters, _health?.Activity) == (health.FailuresTolerated, health.Voters, health.Activity))
            return;
        if (health.IsDegraded || _health is { IsDegraded: true })
            context.Observer.HealthChanged(health);
        _health = health;
    }

    private void SendReports(MemberHealth[] members, Configuration configuration, bool isConfigStable)
    {
        foreach ((NodeId member, _) in _sentReports)
        {
            if (!configuration.IsMember(member))
                _sentReports.Remove(member);
        }
        bool hasVoterVacancy = _settings is not null && (configuration.IsJoint || AutopilotMembershipPolicy.NeedsAnotherVoter(members, _settings));
        bool hasNoReplacementVoter = _settings is not null && !configuration.IsJoint
            && !AutopilotMembershipPolicy.CanEverReplaceVoter(members, _settings);
        bool hasHealthyQuorum = _settings is not null && isConfigStable && AutopilotMembershipPolicy.HasHealthyQuorum(members);
        bool isNoVoterChangeExpected = _settings is null
            || (isConfigStable
                && (hasNoReplacementVoter || (hasHealthyQuorum && !AutopilotMembershipPolicy.CanReplaceVoterSoon(members, _settings))));
        bool isLeaderLeaving = members.Any(member => member is { IsLeader: true, IsStopping: true })
            && members.Any(member => member.TicksEligibleAsVoter is not null);
        Configuration committedConfiguration = context.Core.ConfigurationAt(context.Core.Commit);
        foreach (MemberHealth member in members)
        {
            bool mayExit = member is { IsStopping: true, IsDraining: false }
                && (isNoVoterChangeExpected || (!member.HasVote && !committedConfiguration.IsVoter(member.Id)));
            mayExit &= !member.IsLeader || _settings is null || !AutopilotMembershipPolicy.HasStoppingLearner(members);
            bool isSpareLearner = _settings is null || (member is { HasVote: false, TicksEligibleAsVoter: not null } && !hasVoterVacancy);
            LeaderHealthReport report = new(Term, _failureDetector.LatestReportOf(member.Id)?.SessionId ?? 0, mayExit, isSpareLearner, _health)
            {
                HasQuorumWithoutMember = member.IsStopping && hasHealthyQuorum,
                HasNoReplacementVoter = hasNoReplacementVoter,
                IsLeaderLeaving = isLeaderLeaving,
            };
            if (member.IsLeader)
                ReportToSelf = report;
            else
                SendReportIfDue(member.Id, report);
            if (mayExit)
                _failureDetector.MarkAllowedToExit(member.Id);
        }
    }

    private void SendReportIfDue(NodeId member, LeaderHealthReport report)
    {
        if (_sentReports.TryGetValue(member, out (LeaderHealthReport Report, long Tick) lastSent) && lastSent.Report == report
            && context.State.CurrentTick - lastSent.Tick < ResendAfterElectionTimeouts * _options.ElectionTicks)
        {
            return;
        }
        _sentReports[member] = (report, context.State.CurrentTick);
        context.Transport.SendDatagram(member, ReportChannel.Of(_options.Group), report.Encode());
    }

    // If the core rejects the decision, the next tick decides again.
    private void ExecuteDecision(MembershipDecision decision, Configuration configuration)
    {
        if (!decision.MembersToRemove.All(member => TryProposeRemovalRecord(member, configuration)))
            return;
        bool isAccepted = decision.LeadershipTransferTarget != NodeId.None
            ? leadershipTransfer.AttemptTransfer(context.Core, decision.LeadershipTransferTarget)
            : context.Core.ChangeMembership(decision.ToMemberChanges()).Status == ChangeStatus.Appended;
        if (!isAccepted)
            return;
        context.Observer.MembershipDecided(decision.Description);
        // A replica that has restarted may be added again before the next assessment. Its previous process's report would then remove it again.
        foreach (NodeId removedMember in decision.MembersToRemove)
            _failureDetector.ForgetRemovedMember(removedMember);
    }

    // The record precedes the change in the log, so no removal can be committed without it.
    private bool TryProposeRemovalRecord(NodeId member, Configuration configuration)
    {
        if (_options.Host.CreateMemberRemovalCommand(member, configuration.AddressOf(member), configuration.Format.Machine)
            is not { } command)
            return true;
        Memory<byte> envelope = CommandEnvelopeCodec.CopyPayloadAfterHeader(command, new byte[CommandEnvelopeCodec.HeaderBytes + command.Length]);
        // No caller waits for the result.
        CommandEnvelopeCodec.WriteHeader(envelope.Span, NodeId.None, sessionId: 0, requestId: 0);
        return context.Core.Propose(requestId: 0, envelope).Status == ProposeStatus.Appended;
    }
}
