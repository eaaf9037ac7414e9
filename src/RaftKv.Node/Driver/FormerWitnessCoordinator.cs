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
internal sealed class FormerWitnessCoordinator(DriverContext context, DriverComponents components, MemberStopCoordinator stopCoordinator)
{
    // In election timeouts. The step is longer than a trial, so members whose trials have failed together take turns.
    private const int RetryElectionTimeoutsMin = 3;
    private const int RetryElectionTimeoutsStep = 6;

    private readonly NodeId _self = context.Options.Self;
    private SetAsideTask? _trial;
    private long _nextTrialTick;
    private bool _hasReported;

    /// <summary>Whether this member lacks commands, and knows that it is expected to have them.</summary>
    public bool IsFormerWitness => _trial is not null || context.DataGap?.LacksDataIn(Members) == true;

    private Configuration Members => components.Membership.Configuration;

    private bool MayBeginTrial => context.State.CurrentTick >= _nextTrialTick && !stopCoordinator.IsStopRequested && !stopCoordinator.IsDraining;

    /// <summary>Returns true if a message must not reach the core.</summary>
    public bool Intercept(Message message)
    {
        if (context.DataGap is not { HasGap: true } gap)
            return false;
        if (_trial is null && gap.WasWitness && MayBeginTrial && AddsAsLearner(message))
            BeginTrial();
        if (_trial is not null && message is PreVoteRequest or VoteRequest)
            EndFailedTrial();
        _trial?.ObserveRaftMessage(message);
        return _trial is not null;
    }

    public void Tick()
    {
        if (!context.HasDataGap)
            _trial = null;
        // Until a member has caught up, its list may be outdated: it may get stripped commands because it has become a witness.
        if (!IsFormerWitness || !(_hasReported || context.DataGap!.WasWitness || components.Requests.CatchUpTracker.IsCaughtUp))
            return;
        if (!_hasReported)
            context.Observer.DataMissing();
        _hasReported = true;
        if (_trial is not null)
            AdvanceTrial(_trial);
        else if (MayBeginTrial && SeemsDispensable())
            BeginTrial();
        // A quiesced leader would not renew its health report.
        else if (context.State.IsQuiesced && context.State.Leader != NodeId.None)
            context.Transport.SendRepair(context.State.Leader, new RepairWait(context.Options.Group));
    }

    private bool SeemsDispensable() =>
        !Members.IsVoter(_self) || (components.Requests.CatchUpTracker.IsCaughtUp && components.Autopilot.Health is { FailuresTolerated: > 0 });

    // The leader would promote a learner that acknowledges its addition. As one of two voters, the member could then never leave. The addition need
    // not be committed, because it follows the witness's committed removal.
    private bool AddsAsLearner(Message message)
    {
        if (message is not AppendRequest append || append.Term < context.Core.Term)
            return false;
        ReadOnlySpan<Entry> entries = append.Entries.Span;
        for (int i = entries.Length - 1; i >= 0 && entries[i].Index > components.Membership.ConfigurationIndex; i--)
        {
            if (entries[i].Kind == EntryKind.Configuration && ConfigurationCodec.TryDecode(entries[i].Payload.Span, out Configuration list))
                return list.IsLearner(_self) && !list.IsWitness(_self);
        }
        return false;
    }

    private void BeginTrial()
    {
        _trial = new SetAsideTask(context, context.Options.Integrity.SetLogAndStateAside!);
        components.Requests.Proposals.FailAll(_trial.RequestRejectionError);
        components.Requests.Reads.FailAll(_trial.RequestRejectionError);
    }

    private void AdvanceTrial(SetAsideTask trial)
    {
        trial.Tick();
        if (!trial.MayBegin)
            return;
        stopCoordinator.FailRequests(trial.RequestRejectionError);
        components.ActiveRepair = trial;
        trial.Begin();
    }

    // A candidate asks for this member's vote, so the group may need it.
    private void EndFailedTrial()
    {
        int rank = Members.Members().Count(member => member < _self);
        _nextTrialTick = context.State.CurrentTick + (RetryElectionTimeoutsMin + rank * RetryElectionTimeoutsStep) * context.Options.ElectionTicks;
        _trial = null;
    }
}
