using Microsoft.Extensions.Logging;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>What a host lends to the parts of its groups: threads, clock, figures and log messages.</summary>
/// <param name="Self">This process's number.</param>
/// <param name="ApplyThreads">For the machines' batches.</param>
/// <param name="CheckpointThreads">For what works on a machine beside its batches.</param>
/// <param name="WorkThreads">For reading the log back, and for what takes several steps: giving state to others, closing.</param>
/// <param name="Time">The clock to go by.</param>
/// <param name="Metrics">Takes figures.</param>
/// <param name="Logger">Takes log messages.</param>
internal sealed record HostServices(
    NodeId Self,
    Executor ApplyThreads,
    Executor CheckpointThreads,
    Executor WorkThreads,
    TimeProvider Time,
    NodeMetrics Metrics,
    ILogger Logger)
{
    public Scheduler Scheduler { get; } = Scheduler.Of(Time);

    /// <summary>Says that there is little room on the disk, and why, or with null that there is enough again.</summary>
    public void TellOfShortage(string? why)
    {
        if (why is not null)
            NodeLog.RoomShort(Logger, Self, why);
        else
            NodeLog.RoomEnough(Logger, Self);
    }
}
