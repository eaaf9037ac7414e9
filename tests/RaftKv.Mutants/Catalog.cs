using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv.Mutants;

/// <summary>The files that list the mutants, one for each project. README.md has their form.</summary>
public static partial class Catalog
{
    /// <summary>The repository, also for what runs in the copy.</summary>
    public static string Root { get; } = FindRoot();

    private static string Folder => Path.Combine(Root, "tests", "RaftKv.Mutants", "Catalog");

    /// <summary>All mutants.</summary>
    /// <exception cref="InvalidDataException">An entry is malformed.</exception>
    public static IReadOnlyList<Mutant> Read() =>
        [.. Directory.GetFiles(Folder, "*.txt").Order(StringComparer.Ordinal).SelectMany(path => Parse(path, File.ReadAllText(path)))];

    /// <summary>The scenario of a mutant that random scenarios seldom reach, with its seed replaced; null for other mutants.</summary>
    public static string? ScenarioOf(Mutant mutant, ulong seed)
    {
        string path = Path.Combine(Root, "tests", "RaftKv.Mutants", "Scenarios", mutant.ScenarioName + ".txt");
        // Reading fails for a missing file that the entry names.
        return File.Exists(path) || mutant.ScenarioName != mutant.Name ? SeedLine().Replace(File.ReadAllText(path), $"seed {seed}") : null;
    }

    /// <summary>Records the seed that catches a mutant.</summary>
    public static void Record(Mutant mutant, ulong seed)
    {
        string path = Path.Combine(Folder, mutant.Project + ".txt");
        File.WriteAllText(
            path, Regex.Replace(File.ReadAllText(path), $@"(?m)(?<=^{mutant.Name}: .*\n  seed )\d+", seed.ToString(CultureInfo.InvariantCulture)));
    }

    internal static IEnumerable<Mutant> Parse(string path, string content)
    {
        foreach (string text in content.ReplaceLineEndings("\n").Split("\n\n"))
        {
            if (Entry().Match(text.Trim()) is not { Success: true, Groups: var parts })
                throw new InvalidDataException($"{path}: this is no entry as README.md describes it:\n{text}");
            Replacement[] replacements = [.. parts["file"].Captures.Select(
                (file, i) => new Replacement(file.Value, parts["old"].Captures[i].Value, parts["new"].Captures[i].Value))];
            ulong seed = ulong.Parse(parts["seed"].Value, CultureInfo.InvariantCulture);
            yield return new Mutant(Path.GetFileNameWithoutExtension(path), parts["name"].Value, seed, replacements)
            {
                ScenarioName = parts[parts["scenario"].Success ? "scenario" : "name"].Value,
                TestName = parts["test"].Success ? parts["test"].Value : null,
            };
        }
    }

    private static string FindRoot()
    {
        for (DirectoryInfo? at = new(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            if (File.Exists(Path.Combine(at.FullName, "RaftKv.sln")))
                return at.FullName;
        }
        throw new InvalidOperationException($"No RaftKv.sln above {AppContext.BaseDirectory}.");
    }

    [GeneratedRegex(
        @"\A(?<name>\w+): .+\n  seed (?<seed>\d+)(\n  scenario (?<scenario>\w+)|\n  test (?<test>\w+))?"
        + @"(\n  in (?<file>\S+)\n  - (?<old>.+)\n  \+ (?<new>.*\$on.*))+\z")]
    private static partial Regex Entry();

    [GeneratedRegex(@"(?m)^seed \d+")]
    private static partial Regex SeedLine();
}
