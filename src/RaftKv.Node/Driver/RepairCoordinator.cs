using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Has a log that is damaged, or a state that is not what the majority holds, mended before the member does anything else: decides when that
/// begins, and what comes in meanwhile is for the <see cref="RepairTask"/> under way.
/// </summary>
internal sealed class RepairCoordinator(DriverContext context, DriverParts parts, Stopping stopping)
{
    private readonly Attestation _attestation = parts.Attestation;

    /// <summary>Whether damage in the log is being mended.</summary>
    public bool IsRepairing => parts.Repair is LogRepair { IsOver: false };

    /// <summary>Whether the machine's state is not what the majority of the members holds; a damaged log is mended first.</summary>
    public bool IsRebuilding =>
        parts.Repair is StateRebuild { IsOver: false } || _attestation.Diverged is not null || (context.Options.IsDistrusted && IsRepairing);

    /// <summary>Whether what was to be mended is.</summary>
    public bool IsOver => parts.Repair is { IsOver: true };

    /// <summary>Looks at how the member was found at its start. True when something is to be mended.</summary>
    public bool Begin(Configuration start)
    {
        if (!context.Options.Damage.IsNone)
        {
            parts.Repair = new LogRepair(context, start);
            context.Observer.LogDamaged(context.Options.Damage);
        }
        else if (context.Options.IsDistrusted)
        {
            parts.Repair = Rebuild();
        }
        return parts.Repair is not null;
    }

    /// <summary>Takes an input while something is mended.</summary>
    public void Handle(NodeInput input, RepairTask repair)
    {
        switch (input)
        {
            case MessagesInput arrived:
                foreach (Message message in arrived.Messages)
                    repair.Receive(message);
                break;
            case TickInput:
                repair.Tick();
                break;
            case RepairHeardInput heard:
                repair.Heard(heard.From, heard.Notice);
                break;
            case MembersHeardInput heard:
                repair.Heard(heard.From, heard.Notice);
                break;
            case StopInput:
                stopping.Stop(StopReasons.Stopped());
                break;
            case StateFetchedInput fetched when stopping.StopsUnder(fetched.Description.Configuration):
                break;
            default:
                if (!repair.Handle(input))
                    stopping.Refuse(input, repair.Meanwhile);
                break;
        }
        if (repair.Refusal is { } refusal)
            stopping.Stop(refusal);
    }

    /// <summary>A digest was worked out here, or another member tells one. With a state that differs nothing is answered any more.</summary>
    public void HandleAttestation(NodeInput input)
    {
        bool wasSound = _attestation.Diverged is null;
        if (input is AttestedInput own)
            _attestation.Take(own);
        else if (input is AttestationHeardInput heard)
            _attestation.Heard(heard.From, heard.Notice);
        if (!wasSound || _attestation.Diverged is null)
            return;
        // What waits would be answered from what is not to be trusted. A leader goes on leading until another does.
        parts.Requests.Proposals.Stop(StopReasons.Rebuilding());
        parts.Requests.Reads.Stop(StopReasons.Rebuilding());
        parts.Requests.HandOver.Attempt(context.Core);
    }

    /// <summary>Begins to rebuild a state that differs, unless this member leads.</summary>
    public void IsolateIfDiverged()
    {
        if (_attestation.Diverged is not { } slice || stopping.Reason is not null || context.State.Role == Role.Leader)
            return;
        if (_attestation.Rebuilds >= Persistence.NodeState.RebuildsMax)
        {
            context.Log.Distrust();
            string begins = Attestation.Describe(slice);
            stopping.Stop(StopReasons.DivergesAgain(
                context.Options.Self, slice.Position, begins, isUnreadable: slice.Damage is not null, _attestation.Rebuilds));
            return;
        }
        stopping.EndRequests(StopReasons.Rebuilding());
        StateRebuild rebuild = Rebuild();
        parts.Repair = rebuild;
        rebuild.Begin();
    }

    private StateRebuild Rebuild() => new(context, parts.Membership, parts.Transfer.LastFetch);
}
