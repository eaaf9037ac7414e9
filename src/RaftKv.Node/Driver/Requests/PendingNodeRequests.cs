using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Serving;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>This member's pending proposals, reads and leadership transfers.</summary>
internal sealed class PendingNodeRequests(DriverContext context)
{
    private readonly RaftCore _core = context.Core;
    private readonly DriverState _state = context.State;

    public HeartbeatCopyTracker HeartbeatCopies { get; } = new(context);

    public PendingProposals Proposals => field ??= new PendingProposals(context.Options, _state, HeartbeatCopies, TimedOutProposals);

    public PendingReads Reads { get; } = new(context.Options);

    public CatchUpTracker CatchUpTracker => field ??= new CatchUpTracker(context, Reads, HeartbeatCopies);

    public LeadershipTransferManager LeadershipTransfers { get; } = new(context.Options);

    /// <summary>False if no request has been pending since the last tick. The lists then need not be loaded.</summary>
    public bool IsInUse { get; private set; }

    public int Count => IsInUse ? Proposals.Count + Reads.Count + LeadershipTransfers.PendingCount : 0;

    /// <summary>Whether there is no request, and no tick is needed to release one that has timed out.</summary>
    public bool IsIdle => !IsInUse || (Count == 0 && TimedOutProposals.IsEmpty);

    /// <summary>
    /// Whether the current pump must submit requests to the core again, because a leader that they wait for became available during dispatch.
    /// </summary>
    public bool MustResubmitToCore { get; set; }

    private TimedOutProposalTracker TimedOutProposals => field ??= new TimedOutProposalTracker(context, HeartbeatCopies);

    public void Add(RequestInput request)
    {
        IsInUse = true;
        switch (request)
        {
            case ProposalInput proposal:
                Proposals.Add(proposal, _state.CurrentTick);
                break;
            case ReadInput read:
                Reads.Add(read, _state.CurrentTick);
                break;
            case TransferInput leadershipTransfer:
                LeadershipTransfers.Add(leadershipTransfer, _state.CurrentTick, _core);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <summary>Submits all waiting requests to the core.</summary>
    public void SubmitToCore(in ServingDecision serving)
    {
        MustResubmitToCore = false;
        FailAllIfWitness(serving);
        if (IsInUse && !serving.HoldsAcceptedRequests)
        {
            Proposals.SubmitUnsent(_core);
            Reads.SubmitUnsent(_core);
        }
        if (!_state.IsSteady)
            CatchUpTracker.UpdateIsCaughtUp();
    }

    /// <summary>Marks the requests that wait for a leader for a retry, because one may be known now.</summary>
    public void ScheduleRetry()
    {
        Proposals.ScheduleRetry();
        Reads.ScheduleRetry();
        MustResubmitToCore = true;
    }

    /// <summary>Completes the requests that waited for the newly applied entries.</summary>
    public void OnApplied(AppliedInput appliedInput, in ServingDecision serving)
    {
        FailAllIfWitness(serving);
        if (serving.HoldsAcceptedRequests)
            return;
        Proposals.OnApplied(appliedInput);
        Reads.OnApplied(_state.AppliedIndex);
    }

    /// <summary>Called after a snapshot has replaced the log. It may include this member's proposals, which then get no result.</summary>
    public void OnSnapshotInstalled(in ServingDecision serving)
    {
        FailAllIfWitness(serving);
        Proposals.OnSnapshotInstalled(_state.Leader);
        if (!serving.HoldsAcceptedRequests)
            Reads.OnApplied(_state.AppliedIndex);
    }

    /// <summary>Retries the requests that wait for a leader, and fails those that have timed out.</summary>
    public void Tick()
    {
        CatchUpTracker.Tick();
        _state.IsSteady &= CatchUpTracker.IsCaughtUp;
        if (!IsInUse && _state.IsSteady)
            return;
        ScheduleRetry();
        FailExpired();
        IsInUse = !IsIdle;
    }

    /// <summary>Fails the proposals and reads that have timed out.</summary>
    public void FailExpired()
    {
        Proposals.FailExpired(_state.CurrentTick, _state.Leader);
        Reads.FailExpired(_state.CurrentTick, _state.Leader);
    }

    /// <summary>Fails all pending requests.</summary>
    public void FailAll(RaftKvException reason)
    {
        Proposals.FailAll(reason);
        Reads.FailAll(reason);
        LeadershipTransfers.FailPendingRequests(reason);
    }

    private void FailAllIfWitness(in ServingDecision serving)
    {
        if (!serving.FailsAcceptedRequests || Proposals.Count + Reads.Count == 0)
            return;
        Proposals.FailAll(NodeErrorFactory.RejectedByWitness());
        Reads.FailAll(NodeErrorFactory.RejectedByWitness());
    }
}
