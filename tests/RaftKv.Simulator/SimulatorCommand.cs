using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftKv.Simulator;

/// <summary>The command line.</summary>
internal static class SimulatorCommand
{
    private const string HelpText =
        "Runs whole clusters in simulated worlds, one for each seed, with faults that the seed decides, and checks everything that "
        + "must hold. A seed that fails fails again, every time.";

    public static RootCommand Create()
    {
        Option<SeedRange?> seed = new("--seed") { Description = "One seed.", CustomParser = ParseSeeds };
        Option<SeedRange?> seeds = new("--seeds") { Description = "Seeds FROM..TO, both included; default 1..100.", CustomParser = ParseSeeds };
        Option<FileInfo?> scenario = new("--scenario") { Description = "A scenario file in place of seeds." };
        Option<string?> combination = new("--combination") { Description = "Gives every seed a combination that few seeds have otherwise." };
        combination.AcceptOnlyFromAmong(["forced", "throws", "floods", "floods-alone", "placement", .. RareCombinations.Names]);
        Option<bool> trace = new("--trace") { Description = "Prints a line for every change of a member's state." };
        Option<bool> twice = new("--twice") { Description = "Runs each seed twice and demands the same trace hash." };
        Option<bool> shrink = new("--shrink") { Description = "Prints the shortest failing story that is found." };
        Option<bool> pairs = new("--pairs") { Description = "Prints how many runs exercised each feature with each other feature and fault." };
        Option<FileInfo?> history = new("--history") { Description = "Writes the history of the last run to a file." };
        Option<int?> calm = new("--calm") { Description = "Seconds of virtual time without faults, with three members." };
        Option<double> load = new("--load") { Description = "Client actions a second of a calm run.", DefaultValueFactory = _ => 30 };
        load.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<double>() is not (> 0 and <= 10_000))
                result.AddError("--load is above 0 and at most 10000.");
        });
        RootCommand command = new(HelpText) { seed, seeds, scenario, combination, trace, twice, shrink, pairs, calm, load, history };
        command.SetAction(parsed => SeedRunner.Run(new SimulatorOptions
        {
            Seeds = parsed.GetValue(seed) ?? parsed.GetValue(seeds) ?? new SeedRange(1, 100),
            Scenario = parsed.GetValue(scenario),
            Combination = parsed.GetValue(combination),
            Trace = parsed.GetValue(trace),
            RunsTwice = parsed.GetValue(twice),
            Shrink = parsed.GetValue(shrink),
            PrintsCoverage = parsed.GetValue(pairs),
            FaultFreeSeconds = parsed.GetValue(calm),
            FaultFreeLoad = parsed.GetValue(load),
            History = parsed.GetValue(history),
        }));
        return command;
    }

    private static SeedRange? ParseSeeds(ArgumentResult argument)
    {
        string[] bounds = argument.Tokens[0].Value.Split("..");
        if (bounds.Length is 1 or 2 && ulong.TryParse(bounds[0], out ulong first) && ulong.TryParse(bounds[^1], out ulong last) && first <= last)
            return new SeedRange(first, last);
        argument.AddError($"'{argument.Tokens[0].Value}' is neither a seed nor a range of seeds such as 1..1000.");
        return null;
    }
}
