namespace RaftKv.Coordination;

/// <summary>A set of partitions, as one replica last saw it.</summary>
/// <param name="Owned">How many partitions this replica runs.</param>
/// <param name="Unowned">How many have no owner, or null if this replica's count is not in effect or the set is paused.</param>
/// <param name="IsPaused">Whether an operator has paused the set.</param>
/// <param name="Replicas">The registered replicas, oldest first.</param>
/// <param name="Failing">This replica's failing partitions.</param>
internal sealed record PartitionReplicaStatus(
    int Owned, int? Unowned, bool IsPaused, IReadOnlyList<PartitionReplica> Replicas, IReadOnlyList<(int Index, WorkFailure Failure)> Failing);
