using RaftKv.Node.Driver.Autopilot;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Repair;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides when a full member that lacks commands gives up its log and state (docs/internals/repair.md, "Former witnesses"). Until then it votes
/// and acknowledges as a witness does.
/// </summary>
/// <remarks>
/// A voter that takes a new incarnation can be readmitted only by a quorum of the others. So the member first stops responding, as a trial, and
/// goes on only if a leader lasts without it. The leader's health report alone would not do: two former witnesses could both rely on the same one.
/// </remarks>
internal sealed class FormerWitnessCoordinator(
    DriverContext context, MembershipManager membership, CatchUpTracker catchUpTracker, MemberAutopilot autopilot)
{
    // In election timeouts. The step is longer than a trial, so members whose trials have failed together take turns.
    private const int RetryElectionTimeoutsMin = 3;
    private const int RetryElectionTimeoutsStep = 6;

    private readonly NodeId _self = context.Options.Self;
    private long _nextTrialTick;
    private bool _hasReported;

    /// <summary>The trial in progress or passed, or null.</summary>
    public SetAsideTask? Trial { get; private set; }

    /// <inheritdoc cref="ServingFacts.LacksExpectedData"/>
    public bool LacksExpectedData => context.DataGap is { HasGap: true } gap && gap.LacksDataIn(Members);

    private Configuration Members => membership.Configuration;

    private bool MayBeginTrial =>
        context.State.CurrentTick >= _nextTrialTick && context.Lifecycle is { IsStopRequested: false, IsDraining: false };

    /// <summary>Called with each message of a member that has a gap, before the core gets it. The message may begin or end a trial.</summary>
    public Finding Observe(Message message)
    {
        Finding finding = Trial is null && context.DataGap!.WasWitness && MayBeginTrial && AddsAsLearner(message) ? BeginTrial() : default;
        // The core may have the removal, and will not get the addition during the trial.
        if (finding.Kind == FindingKind.TrialBegun)
            membership.OnAddedAgain();
        if (Trial is not null && message is PreVoteRequest or VoteRequest)
            EndFailedTrial();
        Trial?.ObserveRaftMessage(message);
        return finding;
    }

    public Finding Tick()
    {
        if (!context.HasDataGap)
            Trial = null;
        // Until a member has caught up, its list may be outdated: it may get stripped commands because it has become a witness.
        if ((Trial is null && !LacksExpectedData) || !(_hasReported || context.DataGap!.WasWitness || catchUpTracker.IsCaughtUp))
            return default;
        if (!_hasReported)
            context.Observer.DataMissing();
        _hasReported = true;
        if (Trial is not null)
        {
            Trial.Tick();
            return Trial.MayBegin ? new Finding(FindingKind.TrialPassed) : default;
        }
        if (MayBeginTrial && SeemsDispensable())
            return BeginTrial();
        // A quiesced leader would not renew its health report.
        if (context.State.IsQuiesced && context.State.Leader != NodeId.None)
            context.Transport.SendRepair(context.State.Leader, new RepairWait(context.Options.Group));
        return default;
    }

    private bool SeemsDispensable() => !Members.IsVoter(_self) || (catchUpTracker.IsCaughtUp && autopilot.Health is { FailuresTolerated: > 0 });

    // The leader would promote a learner that acknowledges its addition. As one of two voters, the member could then never leave. The addition need
    // not be committed, because it follows the witness's committed removal.
    private bool AddsAsLearner(Message message)
    {
        if (message is not AppendRequest append || append.Term < context.Core.Term)
            return false;
        ReadOnlySpan<Entry> entries = append.Entries.Span;
        for (int i = entries.Length - 1; i >= 0 && entries[i].Index > membership.ConfigurationIndex; i--)
        {
            if (entries[i].Kind == EntryKind.Configuration && ConfigurationCodec.TryDecode(entries[i].Payload.Span, out Configuration list))
                return list.IsLearner(_self) && !list.IsWitness(_self);
        }
        return false;
    }

    private Finding BeginTrial()
    {
        Trial = new SetAsideTask(context);
        return new Finding(FindingKind.TrialBegun);
    }

    // A candidate asks for this member's vote, so the group may need it.
    private void EndFailedTrial()
    {
        int rank = Members.Members().Count(member => member < _self);
        _nextTrialTick = context.State.CurrentTick + (RetryElectionTimeoutsMin + rank * RetryElectionTimeoutsStep) * context.Options.ElectionTicks;
        Trial = null;
    }
}
