namespace RaftKv.Testing.World;

/// <summary>The workloads and operator's actions whose combinations the simulator counts.</summary>
internal enum ExercisedFeature
{
    Keys,
    Watches,
    Feeds,
    Leases,
    Client,
    Jobs,
    Queues,
    Expiry,
    Locks,
    Ranges,
    OptimisticUpdates,
    Barriers,
    Semaphores,
    Elections,
    Objects,
    Backup,
    Restore,
    Erasure,
    Quota,
    Members,
    Builds,
    Peers,
    Floods,
    Partitions,
}
