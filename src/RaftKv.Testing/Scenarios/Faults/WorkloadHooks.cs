using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>What fault steps need from the workload. Each property is the workload's member of the same name.</summary>
internal sealed class WorkloadHooks
{
    public required Func<int, LogFormatRange> FormatsOfBuild { get; init; }

    public required Func<LogFormatRange, int> BuildOf { get; init; }

    public required Action<Task> FailRunOnError { get; init; }

    public required Func<long, Task> PauseAsync { get; init; }

    public required Func<SimulatedNode, TimeSpan, Task> PrepareStopAsync { get; init; }

    public required Func<SimulatedNode, Task> DrainBeforeShutdownAsync { get; init; }

    public required Func<SimulatedNode, Task> StopMemberAsync { get; init; }

    public required Func<SimulatedNode, Task<long?>> TryWriteAsync { get; init; }

    public required Func<long?> GetBackedUpRevision { get; init; }

    public required Func<SimulatedNode, Task<NodeId[]?>> ListMembersWithCopiesAsync { get; init; }
}
