using System.Globalization;
using System.Runtime.CompilerServices;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>The start and the bounds of one search, from a text file in this folder. README.md describes the format.</summary>
/// <param name="Name">The file's name.</param>
/// <param name="Preparation">The trace commands that lead to the first state.</param>
/// <param name="Depth">The most steps after the first state.</param>
/// <param name="Events">What may happen besides deliveries: how often, and the alternatives, each a sequence of commands.</param>
/// <param name="Mutants">The known bugs that the search must find.</param>
internal sealed record SearchPlan(string Name, string[] Preparation, int Depth, (int Times, string[][] Choices)[] Events, string[] Mutants)
{
    /// <summary>The value of Times for an event without a limit.</summary>
    public const int Unlimited = -1;

    public static IEnumerable<string> Names =>
        Directory.GetFiles(Folder(), "*.txt").Select(path => Path.GetFileNameWithoutExtension(path)).Order(StringComparer.Ordinal);

    public static SearchPlan Read(string name)
    {
        string[] lines = [.. File.ReadLines(Path.Combine(Folder(), name + ".txt")).Where(line => line.Length > 0 && line[0] != '#')];
        int separator = Array.IndexOf(lines, "----");
        string[][] bounds = [.. lines[(separator + 1)..].Select(line => Split(line, ':'))];
        return new SearchPlan(
            name,
            lines[..separator],
            int.Parse(bounds.Single(bound => bound[0] == "depth")[1], CultureInfo.InvariantCulture),
            [.. bounds.Where(bound => bound[0] is not ("depth" or "catches")).Select(bound => ParseEvent(bound[0], bound[1]))],
            Split(bounds.Single(bound => bound[0] == "catches")[1], ' '));
    }

    public static string Folder() => Path.GetDirectoryName(ThisFile())!;

    private static (int, string[][]) ParseEvent(string times, string choices) =>
        (times == "any" ? Unlimited : int.Parse(times, CultureInfo.InvariantCulture), [.. Split(choices, '|').Select(choice => Split(choice, ';'))]);

    private static string[] Split(string text, char separator) => text.Split(separator, StringSplitOptions.TrimEntries);

    private static string ThisFile([CallerFilePath] string path = "") => path;
}
