using RaftKv.Coordination;

namespace RaftKv.Hosting;

/// <summary>Options for <see cref="PartitionExtensions.AddPartitions"/>.</summary>
public sealed class PartitionOptions : HoldOptions
{
    /// <summary>How long a method may continue after its token was canceled. Its ownership then ends, and the partition starts elsewhere.</summary>
    /// <value>Default 30 s; 1 ms to 30 days, or <see cref="Timeout.InfiniteTimeSpan"/>. The host's shutdown timeout also applies.</value>
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(30);
}
