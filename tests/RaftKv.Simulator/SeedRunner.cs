using System.Globalization;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>Runs the seeds and reports what failed, with the command that runs it again.</summary>
internal static class SeedRunner
{
    private const string Program = "dotnet run -c Release --project tests/RaftKv.Simulator --";

    public static int Run(SimulatorOptions options)
    {
        KeyValueWorkload? lastWorkload = null;
        FeatureCoverage? coverage = options.PrintsCoverage ? new() : null;
        Simulation simulation = new(() => lastWorkload = StoreSimulation.CreateWorkload(coverage));
        int failures = 0;
        RunTotals totals = new();
        CheckerCensus census = new();
        foreach (Scenario scenario in Scenarios(options, simulation))
        {
            ScenarioResult result = simulation.Run(scenario, options.Trace ? Console.WriteLine : null);
            string? failure = result.Failure;
            if (failure is null && options.RunsTwice && simulation.Run(scenario).TraceHash != result.TraceHash)
                failure = "two runs had different traces";
            totals.Add(result);
            census.Add(result);
            if (options.Trace || options.Seeds.First == options.Seeds.Last)
                Console.WriteLine(FormatResult(result));
            if (result.IsUndecided)
                Console.WriteLine($"UNDECIDED seed {scenario.Seed}");
            if (failure is null)
                continue;
            failures++;
            Report(scenario, failure, options, simulation);
        }
        if (options.History is not null && lastWorkload is not null)
        {
            using StreamWriter writer = options.History.CreateText();
            HistoryFile.Write(lastWorkload.History, writer);
        }
        if (coverage is not null)
            Console.WriteLine($"{coverage}\nCheckers that judged nothing: {string.Join(' ', census.IdleCheckers.DefaultIfEmpty("none"))}");
        Console.WriteLine($"{totals}, {failures} failed");
        return failures == 0 && !totals.HasTooManyUndecided ? 0 : 1;
    }

    private static IEnumerable<Scenario> Scenarios(SimulatorOptions options, Simulation simulation)
    {
        if (options.Scenario is not null)
        {
            yield return Scenario.Parse(File.ReadAllText(options.Scenario.FullName));
            yield break;
        }
        for (ulong seed = options.Seeds.First; seed <= options.Seeds.Last; seed++)
        {
            yield return options.FaultFreeSeconds is { } seconds
                ? simulation.Scenario(seed, FaultFreeOptions(seconds, options.FaultFreeLoad))
                : options.Combination is { } combination ? StoreSimulation.DrawCombination(seed, combination) : StoreSimulation.Draw(seed);
        }
    }

    private static SwarmOptions FaultFreeOptions(int seconds, double load) => new()
    {
        Members = 3,
        RunMicros = seconds * 1_000_000L,
        ActionsPerSecond = load,
        FaultsPerSecond = new Dictionary<string, double>(),
    };

    private static string FormatResult(ScenarioResult result) => string.Create(CultureInfo.InvariantCulture,
        $"seed {result.Scenario.Seed}: trace {result.TraceHash:X16}, {result.SimulatedMicros / 1e6:F1} s simulated, "
        + $"{result.Actions} actions, {result.Commands} commands");

    private static void Report(Scenario scenario, string failure, SimulatorOptions options, Simulation simulation)
    {
        string argument = options.Scenario is null ? $"--seed {scenario.Seed}" : $"--scenario {options.Scenario}";
        argument += options.Combination is null ? "" : $" --combination {options.Combination}";
        Console.WriteLine($"FAILED seed {scenario.Seed}: {failure}\nREPRODUCE: {Program} {argument}");
        if (options.Shrink)
            Console.WriteLine($"The shortest failing scenario:\n{simulation.Shrink(scenario)}");
    }
}
