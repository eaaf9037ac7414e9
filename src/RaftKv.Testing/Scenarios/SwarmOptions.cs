using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// The fault mix of one run. Each seed disables some kinds of fault and makes others frequent, which finds more bugs than a uniform mix (Groce et
/// al., Swarm Testing, ISSTA 2012).
/// </summary>
internal sealed class SwarmOptions
{
    /// <summary>The number of members.</summary>
    public required int Members { get; init; }

    /// <summary>How long faults and clients act.</summary>
    /// <value>Microseconds.</value>
    public required long RunMicros { get; init; }

    /// <summary>Client actions per second of virtual time.</summary>
    public required double ActionsPerSecond { get; init; }

    /// <summary>The build that the members start with. Each build supports the log formats of the previous one, and one newer format.</summary>
    /// <value>1 to 3; default 1.</value>
    public int Build { get; init; } = SimulatedBuildCatalog.FirstBuild;

    /// <summary>How often members compare their states.</summary>
    /// <value>Ticks; default 0: never.</value>
    public int AttestationTicks { get; init; }

    /// <summary>Whether a newer log format waits until a step activates it (<see cref="Scenario.HoldsFormat"/>).</summary>
    /// <value>Default false.</value>
    public bool HoldsFormat { get; init; }

    /// <summary>Entry bytes that a member keeps in memory (<see cref="Scenario.EntryWindowBytes"/>).</summary>
    /// <value>Bytes; default 1 MiB.</value>
    public long EntryWindowBytes { get; init; } = SimulatedClusterOptions.DefaultEntryWindowBytes;

    /// <summary>Faults per second of virtual time, by the first word of their steps. Faults that are not listed do not occur.</summary>
    public required IReadOnlyDictionary<string, double> FaultsPerSecond { get; init; }

    /// <summary>Generates random options for a run.</summary>
    public static SwarmOptions Generate(SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(random);
        SortedDictionary<string, double> faultRates = new(StringComparer.Ordinal);
        foreach (string fault in ScenarioGenerator.FaultNames)
        {
            double randomFraction = random.NextDouble();
            if (randomFraction < 0.45)
                faultRates[fault] = 0.05 + (random.NextDouble() * 0.3);
            else if (randomFraction < 0.55)
                faultRates[fault] = 1 + (random.NextDouble() * 2);
        }
        // These are frequent in a few runs, because an urgent connection carries nothing unless its main one has a fault too.
        SplittableRandom connectionRandom = random.Fork("connections");
        foreach (string fault in connectionRandom.Chance(0.15) ? ScenarioGenerator.ConnectionFaultNames : [])
            faultRates[fault] = 0.3 + (connectionRandom.NextDouble() * 2);
        // Some runs have no faults at all, because then everything must succeed.
        if (random.Chance(0.02))
            faultRates.Clear();
        SwarmOptions options = new()
        {
            Members = random.NextDouble() switch { < 0.70 => 3, < 0.90 => 5, < 0.94 => 1, < 0.97 => 2, _ => 4 },
            RunMicros = 4_000_000 + random.Next(8_000_000),
            ActionsPerSecond = 10 + (random.NextDouble() * 40),
            Build = SimulatedBuildCatalog.FirstBuild + random.Next(SimulatedBuildCatalog.LastBuild),
            AttestationTicks = random.NextDouble() switch { < 0.4 => 0, < 0.7 => 20 + random.Next(40), _ => 1 + random.Next(5) },
            HoldsFormat = random.Chance(0.25),
            EntryWindowBytes = random.Chance(0.3) ? random.Next(4096) : SimulatedClusterOptions.DefaultEntryWindowBytes,
            FaultsPerSecond = faultRates,
        };
        if (options.HoldsFormat)
            faultRates["activate"] = 0.1 + (random.NextDouble() * 0.4);
        return options;
    }
}
