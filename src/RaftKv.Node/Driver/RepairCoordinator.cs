using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Decides when to repair a damaged log or rebuild a diverged state, and routes inputs to the <see cref="LogOrStateRepairTask"/> while it runs. The
/// member does nothing else meanwhile.
/// </summary>
internal sealed class RepairCoordinator(DriverContext context, DriverComponents components, MemberStopCoordinator stopCoordinator)
{
    private readonly StateDivergenceDetector _divergenceDetector = components.DivergenceDetector;
    private bool _hasLoggedDamage;

    /// <summary>Whether the log is being repaired.</summary>
    public bool IsRepairingLog => components.ActiveRepair is LogRepairTask { IsFinished: false };

    /// <summary>Whether the state is untrusted and must be rebuilt. A damaged log is repaired first.</summary>
    public bool IsRebuildingState =>
        components.ActiveRepair is StateRebuildTask { IsFinished: false } || _divergenceDetector.IsStateDivergedOrCorrupt
            || (context.Options.IsDistrusted && IsRepairingLog);

    /// <summary>Whether the repair or rebuild has finished.</summary>
    public bool IsFinished => components.ActiveRepair is { IsFinished: true };

    /// <summary>Starts a repair or rebuild if the member needs one at startup. Returns whether it does.</summary>
    public bool StartIfNeeded(Configuration initialConfiguration)
    {
        if (!context.Options.Damage.IsNone)
        {
            components.ActiveRepair = new LogRepairTask(context, initialConfiguration);
            context.Observer.LogDamaged(context.Options.Damage);
        }
        else if (context.Options.IsDistrusted)
        {
            components.ActiveRepair = CreateRebuildTask();
        }
        if (components.ActiveRepair is not null)
            context.Options.Erasure.WitnessEraser?.BeforeStoringData();
        return components.ActiveRepair is not null;
    }

    /// <summary>Handles an input during a repair or rebuild.</summary>
    public void HandleInputDuringRepair(NodeInput input, LogOrStateRepairTask repair)
    {
        switch (input)
        {
            case MessagesInput messagesInput:
                foreach (Message message in messagesInput.Messages)
                    repair.ObserveRaftMessage(message);
                break;
            case TickInput:
                repair.Tick();
                break;
            case RepairHeardInput peerInput:
                repair.OnPeerMessage(peerInput.From, peerInput.Notice);
                break;
            case MembersHeardInput peerInput:
                repair.OnPeerMessage(peerInput.From, peerInput.Notice);
                break;
            case StopInput:
                stopCoordinator.StopImmediately(NodeErrorFactory.Stopped());
                break;
            case StateFetchedInput fetchedSnapshot when stopCoordinator.StopIfFormatUnsupported(fetchedSnapshot.Description.Configuration):
                break;
            default:
                if (!repair.TryHandleInput(input))
                    stopCoordinator.RejectInput(input, repair.RequestRejectionError);
                break;
        }
        if (repair.StopReason is { } stopReason)
            stopCoordinator.StopImmediately(stopReason);
    }

    /// <summary>Handles a local or remote digest. The member stops serving requests if its state has diverged.</summary>
    public void HandleStateDigest(NodeInput input)
    {
        bool wasTrusted = !_divergenceDetector.IsStateDivergedOrCorrupt;
        if (input is AttestedInput localDigest)
            _divergenceDetector.OnLocalDigest(localDigest);
        else if (input is AttestationHeardInput peerInput)
            _divergenceDetector.OnPeerDigest(peerInput.From, peerInput.Notice);
        if (wasTrusted && _divergenceDetector.IsStateDivergedOrCorrupt)
            StopServing();
    }

    /// <summary>
    /// Marks the state as untrusted if damage was found in it. If this member is the only voter that stores data, it continues to serve the undamaged
    /// parts, because no other member could lead meanwhile.
    /// </summary>
    public void CheckForDamage()
    {
        if (_divergenceDetector.IsStateDivergedOrCorrupt || context.Options.Integrity.GetStateDamage?.Invoke() is not { } damage)
            return;
        bool canRebuild = HasOtherVoterWithData(components.Membership.Configuration, context.Options.Self);
        if (canRebuild || !_hasLoggedDamage)
            context.Observer.DamageReported(damage.Message, canRebuild);
        _hasLoggedDamage = true;
        if (canRebuild)
        {
            _divergenceDetector.CorruptionError = damage;
            StopServing();
        }
        else if (context.Options.Integrity.IsApplyHalted?.Invoke() == true)
        {
            // Stop: applying has halted, and the last other voter has left since the batch failed, so no rebuild is possible.
            stopCoordinator.StopImmediately(NodeErrorFactory.OnlyCopyDamaged(damage));
        }
    }

    /// <summary>Whether another voter stores data, so that it can lead and provide a snapshot.</summary>
    public static bool HasOtherVoterWithData(Configuration configuration, NodeId self) =>
        configuration.Members().Any(member => member != self && configuration.IsVoter(member) && !configuration.IsWitness(member));

    /// <summary>Begins to rebuild an untrusted state, unless this member is the leader.</summary>
    public void RebuildIfUntrusted()
    {
        if (!_divergenceDetector.IsStateDivergedOrCorrupt || stopCoordinator.StopReason is not null || context.State.Role == Role.Leader)
            return;
        if (_divergenceDetector.RebuildsSinceLastMatch >= Persistence.PersistedGroupState.RebuildCountMax)
        {
            context.LogSink.Distrust();
            (NodeId self, int rebuildCount) = (context.Options.Self, _divergenceDetector.RebuildsSinceLastMatch);
            stopCoordinator.StopImmediately(_divergenceDetector.DivergedSlice is { } slice
                ? NodeErrorFactory.StateKeepsDiverging(
                    self, slice.Position, StateDivergenceDetector.DescribeSlice(slice), isUnreadable: slice.Damage is not null, rebuildCount)
                : NodeErrorFactory.StateRepeatedlyDamaged(self, _divergenceDetector.CorruptionError!, rebuildCount));
            return;
        }
        stopCoordinator.FailRequests(NodeErrorFactory.RebuildingState());
        StateRebuildTask rebuild = CreateRebuildTask();
        components.ActiveRepair = rebuild;
        context.Options.Erasure.WitnessEraser?.BeforeStoringData();
        rebuild.BeginRebuild();
    }

    // Fails the pending requests, which would otherwise use the untrusted state. A leader continues until another member takes over.
    private void StopServing()
    {
        components.Requests.Proposals.FailAll(NodeErrorFactory.RebuildingState());
        components.Requests.Reads.FailAll(NodeErrorFactory.RebuildingState());
        components.Requests.LeadershipTransfers.AttemptTransfer(context.Core);
    }

    private StateRebuildTask CreateRebuildTask() => new(context, components.Membership, components.SnapshotCoordinator.LastFetchId);
}
