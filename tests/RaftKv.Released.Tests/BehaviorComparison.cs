namespace RaftKv.Released.Tests;

/// <summary>Compares outputs of tests/Released/Behavior, whose README.md describes them and the list of differences.</summary>
internal static class BehaviorComparison
{
    private const string Missing = "(no such line)";

    /// <summary>Reports each difference that is not listed, and each listed one that does not occur.</summary>
    public static List<string> FindProblems(string differenceList, string today, IReadOnlyDictionary<string, string> outputsByRelease)
    {
        Dictionary<string, string> current = ParseOutput(today);
        Difference[] found = [.. outputsByRelease.SelectMany(output => FindDifferences(output.Key, ParseOutput(output.Value), current))];
        Difference[] listed = [.. ParseList(differenceList)];
        return
        [
            .. found.Except(listed).Select(difference => $"This difference is not listed:\n{difference}"),
            .. listed.Except(found).Select(difference => $"This listed difference does not occur:\n{difference}"),
        ];
    }

    private static IEnumerable<Difference> FindDifferences(string release, Dictionary<string, string> old, Dictionary<string, string> current)
    {
        string[] laterScenarios = [.. old.Where(line => line.Value == "not in this release").Select(line => line.Key + "/")];
        return old.Keys.Union(current.Keys)
            .Where(name => !laterScenarios.Any(scenario => (name + "/").StartsWith(scenario, StringComparison.Ordinal)))
            .Select(name => new Difference(name, release, old.GetValueOrDefault(name, Missing), current.GetValueOrDefault(name, Missing)))
            .Where(difference => difference.Old != difference.Today);
    }

    // ToDictionary rejects a name that is used twice, which would hide one of the observations.
    private static Dictionary<string, string> ParseOutput(string output) => Lines(output).ToDictionary(line => line.Key, line => line.Value);

    private static IEnumerable<Difference> ParseList(string text)
    {
        foreach (string entry in text.ReplaceLineEndings("\n").Split("\n\n"))
        {
            (string Key, string Value)[] lines = [.. Lines(entry)];
            if (lines.Length == 0)
                continue;
            string[] names = [.. lines.Where(line => line.Key == "observation").Select(line => line.Value)];
            (string Key, string Value)[] releases = [.. lines.Skip(1).SkipLast(1).Where(line => line.Key != "observation")];
            if (lines is not [("open" or "corrects", not ""), .., ("today", string today)] || names.Length == 0 || releases.Length == 0)
                throw new FormatException($"An entry needs 'open:' or 'corrects:', observations, releases and 'today:', in this order:\n{entry}");
            foreach (string name in names)
            {
                foreach ((string release, string old) in releases)
                    yield return new Difference(name, release, old, today);
            }
        }
    }

    private static IEnumerable<(string Key, string Value)> Lines(string text) => text.ReplaceLineEndings("\n")
        .Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(line => !line.StartsWith('#'))
        .Select(line => line.Split(": ", 2) is [string key, string value]
            ? (key, value)
            : throw new FormatException($"'{line}' is not 'NAME: TEXT'."));

    private sealed record Difference(string Name, string Release, string Old, string Today)
    {
        public override string ToString() => $"observation: {Name}\n{Release}: {Old}\ntoday: {Today}";
    }
}
