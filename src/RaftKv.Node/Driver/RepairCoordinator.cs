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
    private bool _hasLoggedDamage;

    /// <summary>Whether damage in the log is being mended.</summary>
    public bool IsRepairing => parts.Repair is LogRepair { IsOver: false };

    /// <summary>Whether the machine's state is not what the majority of the members holds; a damaged log is mended first.</summary>
    public bool IsRebuilding =>
        parts.Repair is StateRebuild { IsOver: false } || _attestation.IsDistrusted || (context.Options.IsDistrusted && IsRepairing);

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
        bool wasSound = !_attestation.IsDistrusted;
        if (input is AttestedInput own)
            _attestation.Take(own);
        else if (input is AttestationHeardInput heard)
            _attestation.Heard(heard.From, heard.Notice);
        if (wasSound && _attestation.IsDistrusted)
            StopServing();
    }

    /// <summary>
    /// Distrusts a state in which damage was found. The only voter that stores data continues to serve the undamaged parts, because no other
    /// member could lead meanwhile.
    /// </summary>
    public void CheckForDamage()
    {
        if (_attestation.IsDistrusted || context.Options.StateDamage?.Invoke() is not { } damage)
            return;
        bool canRebuild = CanRebuild(parts.Membership.Configuration, context.Options.Self);
        if (canRebuild || !_hasLoggedDamage)
            context.Observer.DamageReported(damage.Message, canRebuild);
        _hasLoggedDamage = true;
        if (canRebuild)
        {
            _attestation.Damage = damage;
            StopServing();
        }
        else if (context.Options.IsApplyHalted?.Invoke() == true)
        {
            // The last other voter has left since the batch failed.
            stopping.Stop(StopReasons.From(damage));
        }
    }

    /// <summary>Whether another voter stores data, so that it can lead and give its state.</summary>
    public static bool CanRebuild(Configuration members, NodeId self) =>
        members.Members().Any(member => member != self && members.IsVoter(member) && !members.IsWitness(member));

    /// <summary>Begins to rebuild a distrusted state, unless this member leads.</summary>
    public void IsolateIfDistrusted()
    {
        if (!_attestation.IsDistrusted || stopping.Reason is not null || context.State.Role == Role.Leader)
            return;
        if (_attestation.Rebuilds >= Persistence.NodeState.RebuildsMax)
        {
            context.Log.Distrust();
            (NodeId self, int rebuilds) = (context.Options.Self, _attestation.Rebuilds);
            stopping.Stop(_attestation.Diverged is { } slice
                ? StopReasons.DivergesAgain(self, slice.Position, Attestation.Describe(slice), isUnreadable: slice.Damage is not null, rebuilds)
                : StopReasons.DamagedAgain(self, _attestation.Damage!, rebuilds));
            return;
        }
        stopping.EndRequests(StopReasons.Rebuilding());
        StateRebuild rebuild = Rebuild();
        parts.Repair = rebuild;
        rebuild.Begin();
    }

    // Pending requests would be served from the distrusted state. A leader keeps leading until another member does.
    private void StopServing()
    {
        parts.Requests.Proposals.Stop(StopReasons.Rebuilding());
        parts.Requests.Reads.Stop(StopReasons.Rebuilding());
        parts.Requests.HandOver.Attempt(context.Core);
    }

    private StateRebuild Rebuild() => new(context, parts.Membership, parts.Transfer.LastFetch);
}
