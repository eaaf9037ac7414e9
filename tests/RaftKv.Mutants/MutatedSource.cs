using System.Text.RegularExpressions;

namespace RaftKv.Mutants;

/// <summary>The source with all mutants in it, in memory.</summary>
public sealed class MutatedSource
{
    private readonly Dictionary<string, List<Edit>> _edits = [];
    private readonly List<string> _errors = [];

    /// <summary>Finds the place of every replacement. Each is looked for in the source as it is, so their order does not matter.</summary>
    public MutatedSource(IEnumerable<Mutant> mutants)
    {
        foreach (IGrouping<string, Mutant> project in mutants.GroupBy(mutant => mutant.Project))
        {
            ILookup<string, string> files = SourceCopy.Files(Path.Combine(Catalog.Root, "src", project.Key)).ToLookup(file => Path.GetFileName(file));
            foreach (Mutant mutant in project)
            {
                foreach (Replacement replacement in mutant.Replacements)
                {
                    if (Place(mutant, replacement, [.. files[replacement.File]]) is { } error)
                        _errors.Add($"tests/RaftKv.Mutants/Catalog/{mutant.Project}.txt, {mutant.Name}, in {replacement.File}: {error}");
                }
            }
        }
    }

    /// <summary>The replacements that have no place, each with its mutant and file.</summary>
    public IReadOnlyList<string> Errors => _errors;

    /// <summary>The text of any file, with the mutants that belong into it.</summary>
    public string Read(string path)
    {
        string text = File.ReadAllText(path);
        foreach (Edit edit in (_edits.GetValueOrDefault(path) ?? []).OrderByDescending(edit => edit.Start))
            text = text[..edit.Start] + edit.Text + text[edit.End..];
        return text;
    }

    private string? Place(Mutant mutant, Replacement replacement, string[] paths)
    {
        if (paths.Length == 0)
            return $"src/{mutant.Project} has no such file";
        Regex old = new(string.Join(@"\s+", replacement.Old.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Regex.Escape)));
        (string Path, Match Match)[] found = [.. paths.SelectMany(path => old.Matches(File.ReadAllText(path)).Select(match => (path, match)))];
        if (found is not [(string file, Match location)])
            return $"'{replacement.Old}' stands there {found.Length} times, not once";
        string text = replacement.New
            .Replace("$on", $"global::RaftKv.Mutants.ActiveMutant.Is(\"{mutant.Name}\")", StringComparison.Ordinal)
            .Replace("$0", location.Value, StringComparison.Ordinal);
        Edit edit = new(mutant.Name, location.Index, location.Index + location.Length, text);
        if (!_edits.TryGetValue(file, out List<Edit>? edits))
            _edits[file] = edits = [];
        if (edits.Find(other => other.Start < edit.End && edit.Start < other.End) is { } overlapped)
            return $"'{replacement.Old}' overlaps the text of {overlapped.Mutant}";
        edits.Add(edit);
        return null;
    }

    private sealed record Edit(string Mutant, int Start, int End, string Text);
}
