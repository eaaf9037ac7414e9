using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Checks that every failure that a member reports is explained by a fault that the atlas has recorded.</summary>
internal sealed class MemberFailureCheck(SimulatedCluster cluster, FaultAtlas atlas, FaultActions faults)
{
    /// <summary>Subscribes to the cluster's callbacks. A violation is thrown from the callback that reports it.</summary>
    public void Subscribe()
    {
        cluster.Faulted = OnFaulted;
        cluster.SnapshotRejected = OnSnapshotRejected;
        cluster.StateQuarantined = OnStateQuarantined;
        cluster.StateVerdictReached = OnStateVerdict;
    }

    // A snapshot between undamaged members must never be corrupt.
    private void OnSnapshotRejected(SimulatedNode node, NodeId from, StorageException reason)
    {
        if (reason is StorageCorruptException && !faults.IsFailureExpected(node, reason) && !faults.IsFailureExpected(cluster.Node(from), reason))
            throw new SimulationException($"Member {node.Id} cannot install the snapshot from member {from}: {reason.Message}", reason);
    }

    // Checks that a store is found corrupt only after injected damage. Otherwise a rebuild from the other members could hide a bug in the store.
    private void OnStateQuarantined(SimulatedNode node, StorageCorruptException damage)
    {
        if (!faults.IsFailureExpected(node, damage))
        {
            throw new SimulationException(
                $"Member {node.Id} cannot open its state machine's files although no disk fault was injected: {damage.Message}");
        }
    }

    private void OnStateVerdict(SimulatedNode node, StateVerdict verdict)
    {
        switch (verdict)
        {
            case StateVerdict.Opened:
                atlas.OnRestarted(node);
                break;
            case StateVerdict.Replaced:
                atlas.OnSnapshotInstalled(node.Id);
                break;
            case StateVerdict.Diverged when !atlas.IsDamaged(node.Id):
                throw new SimulationException(
                    $"Member {node.Id} was told that its state differs from the majority's, although the simulation injected no fault into it. Check "
                    + "that the state machine is deterministic.");
            case StateVerdict.Damaged when !atlas.IsDamaged(node.Id):
                throw new SimulationException($"Member {node.Id} reported corrupt state that the simulation did not cause. Look for a bug in how the "
                    + "state is stored or verified.");
            case StateVerdict.Disputed when !atlas.MayBeDisputed:
                throw new SimulationException($"Leader {node.Id} of {node.Driver!.Status.Configuration} found no majority with identical state, "
                    + $"although a majority of the members is undamaged. Members with injected damage: {atlas.Description}.");
            default:
                break;
        }
    }

    private void OnFaulted(SimulatedNode node, RaftKvException reason)
    {
        if (reason.Error == RaftKvError.Removed && (atlas.MayHaveLeft(node.Id) || !atlas.WasMember(node.Id)))
            return;
        if (reason.Error == RaftKvError.FormatNotSpoken && !node.ProcessFormats.Covers(cluster.Checks.NewestFormat))
            return;
        // A diverged member may stop, if it was corrupted repeatedly or if its state machine threw on the corrupted command.
        bool isCausedByState = node.IsIsolated || (node.MachineFailure is { } failure && ReferenceEquals(reason.InnerException, failure));
        if (reason.Error == RaftKvError.Faulted && atlas.IsDiverged(node.Id) && isCausedByState)
            return;
        StorageException? storageError = reason.InnerException as StorageException;
        bool isStorage = reason.Error == RaftKvError.Storage || storageError is not null;
        // A member with a wiped or rolled-back disk may detect that it lost acknowledged entries. That fault has no StorageException.
        bool isExpected = faults.IsFailureExpected(node, storageError) || (storageError is null && atlas.IsDamaged(node.Id));
        if (!isStorage || !isExpected)
            throw new SimulationException($"Member {node.Id} faulted: {reason.Message}", reason);
    }
}
