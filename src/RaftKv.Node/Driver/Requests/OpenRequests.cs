using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>What was asked of this member and has not ended.</summary>
internal sealed class OpenRequests(DriverContext context)
{
    private readonly RaftCore _core = context.Core;
    private readonly DriverState _state = context.State;

    public PendingProposals Proposals { get; } = new(context.Options);

    public PendingReads Reads { get; } = new(context.Options);

    public CatchUp CatchUp => field ??= new CatchUp(context, Reads);

    public HandOver HandOver { get; } = new(context.Options);

    /// <summary>How many have not ended.</summary>
    public int Count => Proposals.Count + Reads.Count + HandOver.Count;

    /// <summary>
    /// Whether the core is to be asked again in the same pump: a leader became known while work was handed on, or takes work again, and what
    /// waited for that goes to it.
    /// </summary>
    public bool MustAskAgain { get; set; }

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

    /// <summary>Asks the core for everything that waits to be asked.</summary>
    public void Ask()
    {
        MustAskAgain = false;
        RefuseOnWitness();
        Proposals.Flush(_core);
        Reads.Flush(_core);
        CatchUp.Work();
    }

    /// <summary>A leader may be known now, so what waits for one is worth another try.</summary>
    public void TryAgain()
    {
        Proposals.TryAgain();
        Reads.TryAgain();
        MustAskAgain = true;
    }

    /// <summary>The machine has applied more: answers what waited for it.</summary>
    public void Applied(AppliedInput applied)
    {
        RefuseOnWitness();
        Proposals.Applied(applied);
        Reads.Applied(_state.Applied);
    }

    /// <summary>State took the place of the log. What this member proposed may be within it, answered by nobody.</summary>
    public void Superseded()
    {
        RefuseOnWitness();
        Proposals.Superseded(_state.Leader);
        Reads.Applied(_state.Applied);
    }

    /// <summary>Ends what has waited too long for the log.</summary>
    public void Expire()
    {
        Proposals.Expire(_state.Tick, _state.Leader);
        Reads.Expire(_state.Tick, _state.Leader);
    }

    /// <summary>Ends everything.</summary>
    public void Stop(RaftKvException reason)
    {
        Proposals.Stop(reason);
        Reads.Stop(reason);
        HandOver.Stop(reason);
    }

    // A witness applies no commands, so its machine has neither results nor state. Requests may have arrived before it learnt its role.
    private void RefuseOnWitness()
    {
        if (Proposals.Count + Reads.Count == 0 || !_core.ConfigurationAt(_core.Commit).IsWitness(context.Options.Self))
            return;
        Proposals.Stop(StopReasons.Witness());
        Reads.Stop(StopReasons.Witness());
    }
}
