namespace RaftKv.Released.Tests;

/// <summary>The releases that tests/Released/releases.txt lists. Each is identified by its commit.</summary>
internal static class ReleaseManifest
{
    private static readonly string[][] Lines =
    [
        .. File.ReadLines(Path.Combine(AppContext.BaseDirectory, "Released", "releases.txt")).Where(static line => line is [not '#', ..])
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)),
    ];

    /// <summary>All releases, oldest first.</summary>
    public static string[] All { get; } = [.. Lines.Select(static line => line[0])];

    public static string Last => All[^1];

    /// <summary>The newest release whose members are refused.</summary>
    public static string Refused => Tagged("refused").Single();

    /// <summary>The release that a refused member is upgraded to first.</summary>
    public static string Bridge => Tagged("bridge").Single();

    public static string CommitOf(string version) => Lines.Single(line => line[1] == version)[0];

    public static IEnumerable<string> Tagged(string tag) => Lines.Where(line => line.Skip(2).Contains(tag)).Select(static line => line[0]);

    /// <summary>The releases from a version on that this run checks: all in eng/release.sh, and otherwise the last and those with the tag.</summary>
    public static IEnumerable<string> Checked(string since, string? tag = null) => All.SkipWhile(commit => commit != CommitOf(since))
        .Where(commit => Requires.ChecksAllReleases || commit == Last || (tag is not null && Tagged(tag).Contains(commit)));
}
