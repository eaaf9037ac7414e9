using Microsoft.Extensions.Logging;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>The services that a host provides to its groups: threads, the clock, metrics and logging.</summary>
/// <param name="Self">This member's ID.</param>
/// <param name="ApplyThreads">Apply batches of commands.</param>
/// <param name="CheckpointThreads">Run checkpoints and digests in parallel with applying.</param>
/// <param name="WorkThreads">Read the log, and run multi-step work such as sending snapshots and closing.</param>
/// <param name="Clock">The clock.</param>
/// <param name="Metrics">The node's metrics.</param>
/// <param name="Logger">The node's logger.</param>
internal sealed record HostServices(
    NodeId Self,
    Executor ApplyThreads,
    Executor CheckpointThreads,
    Executor WorkThreads,
    TimeProvider Clock,
    NodeMetrics Metrics,
    ILogger Logger)
{
    public Scheduler Scheduler { get; } = Scheduler.FromTimeProvider(Clock);

    /// <summary>Counts the entries of all groups, because they share the links and the log.</summary>
    public AppliedBytesCounter AppliedBytes { get; } = new();

    /// <summary>Logs a shortage of disk space with its reason, or the end of the shortage if the reason is null.</summary>
    public void LogDiskSpaceChange(string? shortageReason)
    {
        if (shortageReason is not null)
            NodeLog.RoomShort(Logger, Self, shortageReason);
        else
            NodeLog.RoomEnough(Logger, Self);
    }
}
