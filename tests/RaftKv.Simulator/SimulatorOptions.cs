namespace RaftKv.Simulator;

/// <summary>What the command line asked for.</summary>
internal sealed class SimulatorOptions
{
    public required SeedRange Seeds { get; init; }

    public FileInfo? Scenario { get; init; }

    /// <summary>The combination that every seed gets, or null.</summary>
    public string? Combination { get; init; }

    public bool Trace { get; init; }

    public bool RunsTwice { get; init; }

    public bool Shrink { get; init; }

    public bool PrintsCoverage { get; init; }

    public int? FaultFreeSeconds { get; init; }

    /// <summary>Actions a second of a calm run.</summary>
    public required double FaultFreeLoad { get; init; }

    public FileInfo? History { get; init; }
}

/// <summary>Seeds from one to another, both included.</summary>
internal sealed record SeedRange(ulong First, ulong Last);
