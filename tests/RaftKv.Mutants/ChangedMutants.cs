using System.Diagnostics;

namespace RaftKv.Mutants;

/// <summary>Selects the mutants that a release has not checked in their current form.</summary>
public static class ChangedMutants
{
    /// <summary>Returns the mutants whose source files, scenario or catalog entry differ from those at a commit.</summary>
    /// <exception cref="InvalidOperationException">Git does not know the commit.</exception>
    public static IEnumerable<Mutant> Since(string commit, IReadOnlyList<Mutant> mutants)
    {
        string[] changedFiles = [.. Lines(Git("diff", "--name-only", commit, "--")), .. Lines(Git("ls-files", "--others", "--exclude-standard"))];
        Mutant[] released =
        [
            .. Lines(Git("ls-tree", "--name-only", commit, "tests/RaftKv.Mutants/Catalog/"))
                .SelectMany(path => Catalog.Parse(path, Git("show", $"{commit}:{path}"))),
        ];
        return Select(mutants, released, changedFiles);
    }

    /// <summary>Like <see cref="Since"/>, given the release's mutants and the paths of the changed files. A new seed alone is not a change.</summary>
    public static IEnumerable<Mutant> Select(IReadOnlyList<Mutant> mutants, IReadOnlyList<Mutant> released, IReadOnlyList<string> changedFiles) =>
        mutants.Where(mutant => changedFiles.Any(path => Uses(mutant, path))
            || !released.Any(old => old.Name == mutant.Name && old.Replacements.SequenceEqual(mutant.Replacements)));

    private static bool Uses(Mutant mutant, string path) =>
        path == $"tests/RaftKv.Mutants/Scenarios/{mutant.ScenarioName}.txt"
        || (path.StartsWith($"src/{mutant.Project}/", StringComparison.Ordinal)
            && mutant.Replacements.Any(replacement => replacement.File == Path.GetFileName(path)));

    private static string[] Lines(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string Git(params string[] arguments)
    {
        using Process git = Process.Start(new ProcessStartInfo("git", arguments) { WorkingDirectory = Catalog.Root, RedirectStandardOutput = true })!;
        string output = git.StandardOutput.ReadToEnd();
        git.WaitForExit();
        return git.ExitCode == 0
            ? output
            : throw new InvalidOperationException($"'git {string.Join(' ', arguments)}' failed. The clone must have the history of that commit.");
    }
}
