using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides when to repair a damaged log or rebuild a diverged state, and routes inputs to the <see cref="RepairTask"/> while it runs. The member does
/// nothing else meanwhile.
/// </summary>
internal sealed class RepairCoordinator(DriverContext context, DriverParts parts, StopCoordinator stopping)
{
    private readonly Attestation _attestation = parts.Attestation;
    private bool _hasLoggedDamage;

    /// <summary>Whether the log is being repaired.</summary>
    public bool IsRepairing => parts.Repair is LogRepair { IsFinished: false };

    /// <summary>Whether the state is untrusted and must be rebuilt. A damaged log is repaired first.</summary>
    public bool IsRebuilding =>
        parts.Repair is StateRebuild { IsFinished: false } || _attestation.IsDistrusted || (context.Options.IsDistrusted && IsRepairing);

    /// <summary>Whether the repair or rebuild has finished.</summary>
    public bool IsFinished => parts.Repair is { IsFinished: true };

    /// <summary>Starts a repair or rebuild if the member needs one at startup. Returns whether it does.</summary>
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

    /// <summary>Handles an input during a repair or rebuild.</summary>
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
            case RepairHeardInput received:
                repair.OnNotice(received.From, received.Notice);
                break;
            case MembersHeardInput received:
                repair.OnNotice(received.From, received.Notice);
                break;
            case StopInput:
                stopping.Stop(StopReasons.Stopped());
                break;
            case StateFetchedInput fetched when stopping.StopIfUnsupported(fetched.Description.Configuration):
                break;
            default:
                if (!repair.Handle(input))
                    stopping.Refuse(input, repair.RequestError);
                break;
        }
        if (repair.Refusal is { } refusal)
            stopping.Stop(refusal);
    }

    /// <summary>Handles a local or remote digest. The member stops serving requests if its state has diverged.</summary>
    public void HandleAttestation(NodeInput input)
    {
        bool wasTrusted = !_attestation.IsDistrusted;
        if (input is AttestedInput local)
            _attestation.OnLocalDigest(local);
        else if (input is AttestationHeardInput received)
            _attestation.OnNotice(received.From, received.Notice);
        if (wasTrusted && _attestation.IsDistrusted)
            StopServing();
    }

    /// <summary>
    /// Marks the state as untrusted if damage was found in it. If this member is the only voter that stores data, it continues to serve the undamaged
    /// parts, because no other member could lead meanwhile.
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
            // Stop: applying has halted, and the last other voter has left since the batch failed, so no rebuild is possible.
            stopping.Stop(StopReasons.From(damage));
        }
    }

    /// <summary>Whether another voter stores data, so that it can lead and provide a snapshot.</summary>
    public static bool CanRebuild(Configuration members, NodeId self) =>
        members.Members().Any(member => member != self && members.IsVoter(member) && !members.IsWitness(member));

    /// <summary>Begins to rebuild an untrusted state, unless this member is the leader.</summary>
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
        stopping.FailRequests(StopReasons.Rebuilding());
        StateRebuild rebuild = Rebuild();
        parts.Repair = rebuild;
        rebuild.Begin();
    }

    // Fails the pending requests, which would otherwise use the untrusted state. A leader continues until another member takes over.
    private void StopServing()
    {
        parts.Requests.Proposals.Stop(StopReasons.Rebuilding());
        parts.Requests.Reads.Stop(StopReasons.Rebuilding());
        parts.Requests.HandOver.Attempt(context.Core);
    }

    private StateRebuild Rebuild() => new(context, parts.Membership, parts.Transfer.LastFetch);
}
