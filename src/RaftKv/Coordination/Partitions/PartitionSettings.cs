namespace RaftKv.Coordination;

/// <summary>How a replica takes part in a set of partitions.</summary>
/// <param name="Name">The name for the application and the log.</param>
/// <param name="Keys">Where the set is stored.</param>
/// <param name="Count">The number of partitions.</param>
/// <param name="TimeToLive">The time to live of the replica's lease.</param>
internal sealed record PartitionSettings(string Name, PartitionKeys Keys, int Count, TimeSpan TimeToLive)
{
    /// <summary>The name under which operators see this replica.</summary>
    public string ReplicaName { get; init; } = $"{Environment.MachineName}/{Environment.ProcessId}";
}
