using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Checks that every failure that a member reports is explained by a fault that the fault tracker has recorded.</summary>
internal sealed class UnexpectedFailureChecker(SimulatedCluster cluster, FaultTracker faultTracker, FaultInjector faultInjector)
{
    // A verdict on a diverged state can still arrive between its replacement and the flush that completes the installation.
    private readonly HashSet<NodeId> _membersReplacingDivergedState = [];

    /// <summary>Subscribes to the cluster's callbacks. A violation is thrown from the callback that reports it.</summary>
    public void SubscribeToClusterEvents()
    {
        cluster.OnFaulted = OnFaulted;
        cluster.OnSnapshotRejected = OnSnapshotRejected;
        cluster.OnStateQuarantined = OnStateQuarantined;
        cluster.OnStateEvent = OnStateEvent;
    }

    // A snapshot between undamaged members must never be corrupt.
    private void OnSnapshotRejected(SimulatedNode node, NodeId from, StorageException reason)
    {
        if (reason is StorageCorruptException && !faultInjector.IsFailureExpected(node, reason)
            && !faultInjector.IsFailureExpected(cluster.Node(from), reason))
            throw new SimulationException($"Member {node.Id} cannot install the snapshot from member {from}: {reason.Message}", reason);
    }

    // Checks that a store is found corrupt only after injected damage. Otherwise a rebuild from the other members could hide a bug in the store.
    private void OnStateQuarantined(SimulatedNode node, StorageCorruptException damage)
    {
        if (!faultInjector.IsFailureExpected(node, damage))
        {
            throw new SimulationException(
                $"Member {node.Id} cannot open its state machine's files although no disk fault was injected: {damage.Message}");
        }
    }

    private void OnStateEvent(SimulatedNode node, StateMachineEventKind stateEvent)
    {
        switch (stateEvent)
        {
            case StateMachineEventKind.Opened:
                _membersReplacingDivergedState.Remove(node.Id);
                faultTracker.OnRestarted(node);
                break;
            case StateMachineEventKind.Replaced:
                if (faultTracker.IsDiverged(node.Id))
                    _membersReplacingDivergedState.Add(node.Id);
                faultTracker.OnSnapshotInstalled(node.Id);
                break;
            case StateMachineEventKind.ReplacementCompleted:
                _membersReplacingDivergedState.Remove(node.Id);
                break;
            case StateMachineEventKind.Diverged when !faultTracker.IsDamaged(node.Id) && !_membersReplacingDivergedState.Contains(node.Id):
                throw new SimulationException(
                    $"Member {node.Id} was notified that its state differs from the majority's, although the simulation injected no "
                    + "fault into it. Check that the state machine is deterministic.");
            case StateMachineEventKind.Damaged when !faultTracker.IsDamaged(node.Id):
                throw new SimulationException($"Member {node.Id} reported corrupt state that the simulation did not cause. Look for a bug in how the "
                    + "state is stored or verified.");
            // The other members would replace the state, and so hide the bug that has lost it.
            case StateMachineEventKind.StartedDistrusted when !faultTracker.IsDamaged(node.Id) && faultTracker.DivergenceChangeCount(node.Id) == 0:
                throw new SimulationException($"Member {node.Id} has lost its state, or a part of it, although the simulation did not damage it.");
            case StateMachineEventKind.Disputed when !faultTracker.MayLackDigestMajority:
                throw new SimulationException($"Leader {node.Id} of {node.Driver!.Status.Configuration} found no majority with identical state, "
                    + $"although a majority of the members is undamaged. Members with injected damage: {faultTracker.DamageDescription}.");
            default:
                break;
        }
    }

    private void OnFaulted(SimulatedNode node, RaftKvException reason)
    {
        cluster.ActiveCheckers.Add(typeof(UnexpectedFailureChecker));
        if (reason.Error == RaftKvError.Removed && (faultTracker.WasRemovalRequested(node.Id) || !faultTracker.WasEverMember(node.Id)))
            return;
        if (reason.Error == RaftKvError.FormatNotSpoken && !node.ProcessSupportedFormats.Covers(cluster.InvariantChecker.NewestSeenFormat))
            return;
        // A diverged member may stop, if it was corrupted repeatedly or if its state machine threw on the corrupted command.
        bool isCausedByState = node.IsAwaitingRebuild || (node.LastApplyException is { } failure && ReferenceEquals(reason.InnerException, failure));
        if (reason.Error == RaftKvError.Faulted && faultTracker.IsDiverged(node.Id) && isCausedByState)
            return;
        StorageException? storageError = reason.InnerException as StorageException;
        bool isStorageFailure = reason.Error == RaftKvError.Storage || storageError is not null;
        // A member with a wiped or rolled-back disk may detect that it lost acknowledged entries. That fault has no StorageException.
        bool isExpected = faultInjector.IsFailureExpected(node, storageError) || (storageError is null && faultTracker.IsDamaged(node.Id));
        if (!isStorageFailure || !isExpected)
            throw new SimulationException($"Member {node.Id} faulted: {reason.Message}", reason);
    }
}
