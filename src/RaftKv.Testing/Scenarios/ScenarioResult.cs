namespace RaftKv.Testing.Scenarios;

/// <summary>How a run ended.</summary>
public sealed class ScenarioResult
{
    /// <summary>The scenario.</summary>
    public required Scenario Scenario { get; init; }

    /// <summary>A description of the failure, or null if the run passed.</summary>
    public required string? Failure { get; init; }

    /// <summary>Whether the checks reached their limit without a verdict (<see cref="Workload.IsUndecided"/>).</summary>
    public required bool IsUndecided { get; init; }

    /// <summary>A hash of the whole run. It is identical for the same scenario and code.</summary>
    public required ulong TraceHash { get; init; }

    /// <summary>Virtual time that passed.</summary>
    /// <value>Microseconds.</value>
    public required long SimulatedMicros { get; init; }

    /// <summary>The number of client actions that were started.</summary>
    public required long Actions { get; init; }

    /// <summary>The number of commands that were committed and applied.</summary>
    public required long Commands { get; init; }

    /// <inheritdoc cref="World.ReadShortcutCounter"/>
    internal long ReadShortcuts { get; init; }

    /// <summary>How often a leader allowed a follower to commit.</summary>
    internal long DurabilityReports { get; init; }

    /// <inheritdoc cref="World.SimulatedCluster.ActiveCheckers"/>
    internal IReadOnlyCollection<Type> ActiveCheckers { get; init; } = [];
}
