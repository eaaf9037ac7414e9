using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>This member's pending proposals, reads and leadership transfers.</summary>
internal sealed class PendingNodeRequests(DriverContext context)
{
    private readonly RaftCore _core = context.Core;
    private readonly DriverState _state = context.State;

    public PendingProposals Proposals { get; } = new(context.Options);

    public PendingReads Reads { get; } = new(context.Options);

    public CatchUpTracker CatchUp => field ??= new CatchUpTracker(context, Reads);

    public LeadershipTransferManager HandOver { get; } = new(context.Options);

    public int Count => Proposals.Count + Reads.Count + HandOver.PendingCount;

    /// <summary>
    /// Whether the current pump must submit requests to the core again, because a leader that they wait for became available during dispatch.
    /// </summary>
    public bool MustResubmit { get; set; }

    public void Add(RequestInput request)
    {
        switch (request)
        {
            case ProposalInput proposal:
                Proposals.Add(proposal, _state.Tick);
                break;
            case ReadInput read:
                Reads.Add(read, _state.Tick);
                break;
            case TransferInput transfer:
                HandOver.Add(transfer, _state.Tick, _core);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <summary>Submits all waiting requests to the core.</summary>
    public void Submit()
    {
        MustResubmit = false;
        FailAllIfWitness();
        Proposals.SubmitUnsent(_core);
        Reads.SubmitUnsent(_core);
        CatchUp.Advance();
    }

    /// <summary>Marks the requests that wait for a leader for a retry, because one may be known now.</summary>
    public void ScheduleRetry()
    {
        Proposals.ScheduleRetry();
        Reads.ScheduleRetry();
        MustResubmit = true;
    }

    /// <summary>Completes the requests that waited for the newly applied entries.</summary>
    public void OnApplied(AppliedInput applied)
    {
        FailAllIfWitness();
        Proposals.OnApplied(applied);
        Reads.OnApplied(_state.Applied);
    }

    /// <summary>Called after a snapshot has replaced the log. It may include this member's proposals, which then get no result.</summary>
    public void OnSnapshotInstalled()
    {
        FailAllIfWitness();
        Proposals.OnSnapshotInstalled(_state.Leader);
        Reads.OnApplied(_state.Applied);
    }

    /// <summary>Fails the proposals and reads that have timed out.</summary>
    public void FailExpired()
    {
        Proposals.FailExpired(_state.Tick, _state.Leader);
        Reads.FailExpired(_state.Tick, _state.Leader);
    }

    /// <summary>Fails all pending requests.</summary>
    public void FailAll(RaftKvException reason)
    {
        Proposals.FailAll(reason);
        Reads.FailAll(reason);
        HandOver.Stop(reason);
    }

    // A witness applies no commands, so its machine has neither results nor state. Requests may have arrived before it learnt its role.
    private void FailAllIfWitness()
    {
        if (Proposals.Count + Reads.Count == 0 || !_core.ConfigurationAt(_core.Commit).IsWitness(context.Options.Self))
            return;
        Proposals.FailAll(StopReasons.RejectedByWitness());
        Reads.FailAll(StopReasons.RejectedByWitness());
    }
}
