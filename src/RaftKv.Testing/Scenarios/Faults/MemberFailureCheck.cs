using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Checks that every failure that a member reports is explained by a fault that the atlas has recorded.</summary>
internal sealed class MemberFailureCheck(SimulatedCluster cluster, FaultAtlas atlas, FaultActions faults)
{
    /// <summary>Subscribes to the cluster's callbacks. A violation is thrown from the callback that reports it.</summary>
    public void Attend()
    {
        cluster.Faulted = Faulted;
        cluster.StateRefused = Refused;
        cluster.StateSetAside = SetAside;
        cluster.StateJudged = Judge;
    }

    // A snapshot between undamaged members must never be corrupt.
    private void Refused(SimulatedNode node, NodeId from, StorageException reason)
    {
        if (reason is StorageCorruptException && !faults.IsExcused(node, reason) && !faults.IsExcused(cluster.Node(from), reason))
            throw new SimulationException($"Member {node.Id} cannot install the snapshot from member {from}: {reason.Message}", reason);
    }

    // Checks that a store is found corrupt only after injected damage. Otherwise a rebuild from the other members could hide a bug in the store.
    private void SetAside(SimulatedNode node, StorageCorruptException damage)
    {
        if (!faults.IsExcused(node, damage))
        {
            throw new SimulationException(
                $"Member {node.Id} cannot open its state machine's files although no disk fault was injected: {damage.Message}");
        }
    }

    private void Judge(SimulatedNode node, StateVerdict verdict)
    {
        switch (verdict)
        {
            case StateVerdict.Opened:
                atlas.Opened(node);
                break;
            case StateVerdict.Replaced:
                atlas.Replaced(node.Id);
                break;
            case StateVerdict.Diverged when !atlas.IsDamaged(node.Id):
                throw new SimulationException(
                    $"Member {node.Id} was told that its state differs from the majority's, but no fault has changed that state.");
            case StateVerdict.Damaged when !atlas.IsDamaged(node.Id):
                throw new SimulationException($"Member {node.Id} has found damage in its state, but no fault has damaged it.");
            case StateVerdict.Disputed when !atlas.MayBeDisputed:
                throw new SimulationException($"Leader {node.Id} of {node.Driver!.Status.Configuration} cannot determine the correct state, "
                    + $"although a majority has it. Damaged members: {atlas.Words}.");
            default:
                break;
        }
    }

    private void Faulted(SimulatedNode node, RaftKvException reason)
    {
        if (reason.Error == RaftKvError.Removed && (atlas.MayHaveLeft(node.Id) || !atlas.WasMember(node.Id)))
            return;
        if (reason.Error == RaftKvError.FormatNotSpoken && !node.Speaks.Covers(cluster.Checks.NewestFormat))
            return;
        // A diverged member may stop, if it was corrupted repeatedly or if its state machine threw on the corrupted command.
        bool isOfState = node.IsIsolated || (node.MachineFailure is { } failure && ReferenceEquals(reason.InnerException, failure));
        if (reason.Error == RaftKvError.Faulted && atlas.IsDistorted(node.Id) && isOfState)
            return;
        StorageException? met = reason.InnerException as StorageException;
        bool isStorage = reason.Error == RaftKvError.Storage || met is not null;
        // A member with a wiped or rolled-back disk may detect that it lost acknowledged entries. That fault has no StorageException.
        bool isExcused = faults.IsExcused(node, met) || (met is null && atlas.IsDamaged(node.Id));
        if (!isStorage || !isExcused)
            throw new SimulationException($"Member {node.Id} faulted: {reason.Message}", reason);
    }
}
