using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// The leader's side of the autopilot, for one term. Assesses the members, reports the cluster's health to them, and executes the policy's decisions.
/// </summary>
internal sealed class LeaderAutopilot(DriverContext context, HandOver handOver)
{
    // Election timeouts after which an unchanged report is resent, because it may have been lost.
    private const int RepeatTimeouts = 5;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly FailureDetector _detector = new(context.Options, context.Core.Commit);
    private readonly Dictionary<NodeId, (LeaderReport Report, long Tick)> _sent = [];
    private readonly PolicyRules? _rules = context.Options.Voters == 0 ? null : new PolicyRules(
        context.Options.Voters, SteadyTicks: context.Options.ElectionTicks, context.Options.ReplaceVoterTicks, context.Options.RemoveMemberTicks);

    private ClusterHealth? _health;
    private long _lookAtTick;

    public Term Term { get; } = context.Core.Term;

    /// <summary>The leader's report to itself. Null before the first assessment.</summary>
    public LeaderReport? Own { get; private set; }

    /// <summary>Records a member's report. The response is sent after the next assessment.</summary>
    public void Heard(NodeId member, MemberReport report)
    {
        _detector.Heard(member, report);
        _sent.Remove(member);
        if (report.IsShuttingDown)
            context.Core.Wake();
    }

    /// <param name="own">The leader's own member report.</param>
    public void Tick(MemberReport own)
    {
        // With manual membership, assess only twice per election timeout, because a host may lead thousands of groups.
        if (_rules is null && _health is not null && context.State.Tick < _lookAtTick)
            return;
        _lookAtTick = context.State.Tick + _options.ElectionTicks / 2;
        _detector.Heard(_options.Self, own);
        RaftStatus status = context.Core.Status;
        MemberView[] members = _detector.Look(status, context.State.Tick);
        bool isSettled = status.Commit >= status.ConfigurationIndex && !status.Configuration.IsJoint;
        Assess(members, status);
        Report(members, status.Configuration, isSettled);
        if (_rules is not null && isSettled && handOver.Target == NodeId.None && MembershipPolicy.Decide(members, _rules) is { } decision)
            CarryOut(decision, status.Configuration);
    }

    private void Assess(MemberView[] members, RaftStatus status)
    {
        // A new leader reports no health until each peer has responded or timed out.
        if (_health is null && status.Peers.Any(peer => !peer.HasAnswered && peer.SilentTicks < _options.ElectionTicks))
            return;
        ClusterHealth health = HealthAssessment.Of(members, status.Configuration, _options.Voters);
        if ((_health?.FailuresTolerated, _health?.Voters, _health?.Activity) == (health.FailuresTolerated, health.Voters, health.Activity))
            return;
        if (health.IsDegraded || _health is { IsDegraded: true })
            context.Observer.HealthChanged(health);
        _health = health;
    }

    private void Report(MemberView[] members, Configuration configuration, bool isSettled)
    {
        foreach (NodeId gone in _sent.Keys.Where(member => !configuration.IsMember(member)).ToArray())
            _sent.Remove(gone);
        bool hasVacancy = _rules is not null && (configuration.IsJoint || MembershipPolicy.HasVacancy(members, _rules));
        bool hasNoSuccessor = _rules is not null && !configuration.IsJoint && !MembershipPolicy.HasSuccessor(members, _rules);
        bool isQuorumSafe = _rules is not null && isSettled && MembershipPolicy.HasQuorumOfFitVoters(members);
        bool keepsVotes = _rules is null || (isSettled && (hasNoSuccessor || (isQuorumSafe && !MembershipPolicy.MayRelieve(members, _rules))));
        bool isLeaderLeaving = members.Any(member => member is { IsLeader: true, IsStopping: true })
            && members.Any(member => member.FitTicks is not null);
        Configuration committed = context.Core.ConfigurationAt(context.Core.Commit);
        foreach (MemberView member in members)
        {
            bool isReleased = member is { IsStopping: true, IsDraining: false } && (keepsVotes || (!member.Votes && !committed.IsVoter(member.Id)));
            isReleased &= !member.IsLeader || _rules is null || !MembershipPolicy.HasStoppingLearner(members);
            bool isSpare = _rules is null || (member is { Votes: false, FitTicks: not null } && !hasVacancy);
            LeaderReport report = new(Term, _detector.ReportOf(member.Id)?.Session ?? 0, isReleased, isSpare, _health)
            {
                IsDispensable = member.IsStopping && isQuorumSafe,
                HasNoSuccessor = hasNoSuccessor,
                IsLeaderLeaving = isLeaderLeaving,
            };
            if (member.IsLeader)
                Own = report;
            else
                Send(member.Id, report);
            if (isReleased)
                _detector.Released(member.Id);
        }
    }

    private void Send(NodeId member, LeaderReport report)
    {
        if (_sent.TryGetValue(member, out (LeaderReport Report, long Tick) last) && last.Report == report
            && context.State.Tick - last.Tick < RepeatTimeouts * _options.ElectionTicks)
        {
            return;
        }
        _sent[member] = (report, context.State.Tick);
        context.Transport.SendDatagram(member, ReportHeardInput.ChannelOf(_options.Group), report.Encode());
    }

    // If the core rejects the decision, the next tick decides again.
    private void CarryOut(MembershipDecision decision, Configuration configuration)
    {
        if (!decision.Removed.All(member => TryRecordRemoval(member, configuration)))
            return;
        bool isTaken = decision.NextLeader != NodeId.None
            ? handOver.Attempt(context.Core, decision.NextLeader)
            : context.Core.ChangeMembership(decision.Steps()).Status == ChangeStatus.Appended;
        if (isTaken)
            context.Observer.MembershipDecided(decision.Words);
    }

    // The record precedes the change in the log, so no removal can be committed without it.
    private bool TryRecordRemoval(NodeId member, Configuration configuration)
    {
        if (_options.RecordRemoval?.Invoke(member, configuration.AddressOf(member), configuration.Format.Machine) is not { } command)
            return true;
        Memory<byte> envelope = CommandEnvelope.Copy(command, new byte[CommandEnvelope.HeaderBytes + command.Length]);
        // No caller waits for the result.
        CommandEnvelope.Seal(envelope.Span, NodeId.None, session: 0, requestId: 0);
        return context.Core.Propose(requestId: 0, envelope).Status == ProposeStatus.Appended;
    }
}
