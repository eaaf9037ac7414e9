using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv.Load.Storage;

/// <summary>The log of this build beside that of a release, in turns: alone, and under the proposals of three members.</summary>
internal sealed partial class LogBesideRelease : IMeasurement
{
    public string Name => "log-release";

    public Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string tree = options.Release ?? throw new ArgumentException("Name a clone of a release, with its benchmarks built, by --release.");
        DirectoryInfo output = new(AppContext.BaseDirectory);
        string own = typeof(LogBesideRelease).Assembly.Location;
        (string load, string storage) = (Program("RaftKv.Load"), Program("RaftKv.Storage.Benchmarks"));
        if (!File.Exists(load))
            throw new FileNotFoundException($"{load} is not there: run dotnet build -c {output.Parent!.Name} in {tree}.");
        string[] proposals =
            ["proposals", "--seconds", $"{options.Seconds}", "--clients", string.Join(',', options.Clients), "--directory", $"{directory}/load"];
        string[] log = ["wal", "--directory", directory];

        // Release 7cecf6b measures its log with a program of its own.
        string[] releasedLog = File.Exists(storage) ? [storage, $"{directory}/log", "--parts", "wal"] : [load, .. log];
        (Readings Readings, string[][] Commands)[] sides =
        [
            (new Readings("this build"), [[own, .. log], [own, .. proposals]]),
            (new Readings("release"), [releasedLog, [load, .. proposals]]),
        ];
        for (int run = 0; run < options.Runs; run++)
        {
            foreach ((Readings readings, string[][] commands) in run % 2 == 0 ? sides : Enumerable.Reverse(sides))
            {
                foreach (Match rate in commands.SelectMany(command => Rate().Matches(ChildProcess.Output(["dotnet", .. command]))))
                {
                    double value = double.Parse(rate.Groups[2].Value, CultureInfo.InvariantCulture);
                    readings.Add(rate.Groups[1].Value, value, rate.Groups[3].Value, Target.RatioAtLeast(0.95));
                }
            }
        }
        return Task.FromResult(sides[0].Readings.Beside(sides[1].Readings));

        string Program(string name) => Path.Combine(tree, "benchmarks", name, "bin", output.Parent!.Name, output.Name, $"{name}.dll");
    }

    // A rate with its name, from a line or from a row of a table.
    [GeneratedRegex(@"^(?:\| )?(\w[^|\n]*?)(?: \| | {2,})([\d,.]+) ?((?:MB)?/s)", RegexOptions.Multiline)]
    private static partial Regex Rate();
}
