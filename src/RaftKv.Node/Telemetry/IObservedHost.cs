using RaftKv.Node.Limits;

namespace RaftKv.Node.Telemetry;

/// <summary>The source of a host's observable metrics.</summary>
internal interface IObservedHost
{
    /// <summary>The groups that run here.</summary>
    IEnumerable<IObservedGroup> Groups { get; }

    /// <summary>How many inputs wait for the loop.</summary>
    int WaitingInputs { get; }

    /// <summary>How many jobs wait for the log's thread.</summary>
    int WaitingWrites { get; }

    /// <summary>Whether a write is waiting for disk space.</summary>
    bool IsLogFull { get; }

    /// <summary>Returns the usage of each part of the memory budget.</summary>
    IReadOnlyList<MemoryPart> MemoryParts();
}
