using RaftKv.Coordination;

namespace RaftKv.Hosting;

/// <summary>The work of one partition. Add it with <see cref="PartitionExtensions.AddPartitions"/>.</summary>
/// <remarks>Each call has its own dependency injection scope. A replica makes the calls for all its partitions concurrently.</remarks>
public interface IPartitionWorker
{
    /// <summary>Does a partition's work while this replica owns it.</summary>
    /// <param name="partition">
    /// The ownership. To keep a former owner from writing, store checkpoints with <see cref="Hold.TransactAsync"/>, and pass
    /// <see cref="Hold.FencingToken"/> to other systems.
    /// </param>
    /// <param name="cancellationToken">Canceled when the partition should move or is lost, and when the application stops.</param>
    /// <remarks>If the method returns earlier, it is called again after a second. If it throws, the delay doubles up to 30 s.</remarks>
    Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken);
}
