using RaftKv.Node.Limits;

namespace RaftKv.Node.Telemetry;

/// <summary>The source of a host's observable metrics.</summary>
internal interface IHostMetricsSource
{
    /// <summary>The groups that run here.</summary>
    IEnumerable<IGroupMetricsSource> Groups { get; }

    /// <summary>Counts the proposals that wait for admission.</summary>
    OverloadReporter Overload { get; }

    /// <summary>How many inputs wait for the loop.</summary>
    int InputQueueLength { get; }

    /// <summary>How many jobs wait for the log's thread.</summary>
    int LogWriteQueueLength { get; }

    /// <summary>Whether a write is waiting for disk space.</summary>
    bool IsLogDiskFull { get; }

    /// <summary>Returns the usage of each part of the memory budget.</summary>
    IReadOnlyList<MemoryQuotaUsage> GetMemoryUsage();
}
