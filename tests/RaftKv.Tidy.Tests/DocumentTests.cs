using System.Text.RegularExpressions;

namespace RaftKv.Tidy;

/// <summary>Documents name things that exist.</summary>
public sealed partial class DocumentTests
{
    /// <summary>Words in code marks that look like names of ours but are the field's, the platform's, another client's or an option's.</summary>
    private static readonly HashSet<string> Foreign =
    [
        "ActivitySource", "FileStream", "GetRangeAsync", "IsAotCompatible", "RandomAccess", "ReadOnlyMemory", "ReadOnlySpan", "SafeFileHandle",
        "TimeProvider", "WatchRangeAsync", "AllowBackgroundDistributedCacheOperations", "DistributedCacheHardTimeout",
    ];

    [Long]
    [Fact]
    public void Every_type_or_member_that_a_document_names_exists_in_the_source()
    {
        HashSet<string> words = [.. Repository.Files("src/").SelectMany(static file => file.Split('/'))];
        foreach (string text in Repository.Files("", ".cs", ".csproj", ".props", ".txt").Select(Repository.Read))
        {
            foreach (ValueMatch word in Word().EnumerateMatches(text))
                words.GetAlternateLookup<ReadOnlySpan<char>>().Add(text.AsSpan(word.Index, word.Length));
        }
        List<string> unknown = [];
        foreach (string document in Documents())
        {
            string page = Repository.Read(document);
            foreach (Match mark in CodeMark().Matches(WithoutFences(page)).Concat(Diagrams(document, page)))
            {
                foreach (Match name in PascalName().Matches(mark.Groups[1].Value))
                {
                    if (!words.Contains(name.Value) && !Foreign.Contains(name.Value))
                        unknown.Add($"{document}: {name.Value}");
                }
            }
        }

        Offenders.None(unknown);
    }

    [Fact]
    public void Every_path_that_a_document_names_exists()
    {
        List<string> missing = [];
        foreach (string document in Documents())
        {
            foreach (Match path in RepositoryPath().Matches(Repository.Read(document)))
            {
                string name = path.Value.TrimEnd('.', '/');
                if (!File.Exists(Path.Combine(Repository.Root, name)) && !Directory.Exists(Path.Combine(Repository.Root, name)))
                    missing.Add($"{document}: {name}");
            }

            foreach (Match link in Link().Matches(Repository.Read(document)))
            {
                string target = link.Groups[1].Value.Split('#')[0];
                string folder = Path.GetDirectoryName(Path.Combine(Repository.Root, document))!;
                if (target.Length > 0 && !target.Contains("://", StringComparison.Ordinal) && !Path.Exists(Path.Combine(folder, target)))
                    missing.Add($"{document}: link to {target}");
            }
        }

        Offenders.None(missing);
    }

    [Fact]
    public void Every_folder_in_a_table_of_folders_exists()
    {
        string[] files = [.. Repository.Files("src/")];
        string[] folders =
        [
            .. Documents().SelectMany(static document => FolderTable().Matches(Repository.Read(document)))
                .SelectMany(static table => table.Groups["cell"].Captures).SelectMany(static cell => CodeMark().Matches(cell.Value))
                .Select(static mark => mark.Groups[1].Value),
        ];

        Assert.NotEmpty(folders);
        Offenders.None(folders.Where(folder => !files.Any(file => file.Contains($"/{folder}/", StringComparison.Ordinal))));
    }

    [Fact]
    public void Every_heading_that_a_document_links_to_exists()
    {
        List<string> missing = [];
        foreach (string document in Documents())
        {
            foreach (Match link in Link().Matches(WithoutFences(Repository.Read(document))))
            {
                if (link.Groups[1].Value.Split('#') is not [string page, string anchor] || page.Contains("://", StringComparison.Ordinal))
                    continue;
                string target = Path.Combine(Repository.Root, page.Length == 0 ? document : Path.Combine(Path.GetDirectoryName(document)!, page));
                if (!File.Exists(target) || !Anchors(File.ReadAllText(target)).Contains(anchor, StringComparer.OrdinalIgnoreCase))
                    missing.Add($"{document}: link to {link.Groups[1].Value}");
            }
        }

        Offenders.None(missing);
    }

    [Fact]
    public void The_architecture_page_lists_every_project()
    {
        string drawing = Repository.Read("docs/internals/architecture.md");
        Offenders.None(Repository.Files("src/", ".csproj").Select(file => Path.GetFileNameWithoutExtension(file))
            .Where(name => !Regex.IsMatch(drawing, $@"src/{Regex.Escape(name)}\b")));
    }

    private static IEnumerable<string> Documents() => Repository.Files("", ".md");

    // Mermaid's fences, and those without a language in the pages for contributors.
    private static IEnumerable<Match> Diagrams(string document, string page) => Fence().Matches(page).Where(fence =>
        fence.Value.StartsWith("```mermaid\n", StringComparison.Ordinal)
        || (document.StartsWith("docs/internals/", StringComparison.Ordinal) && fence.Value.StartsWith("```\n", StringComparison.Ordinal)));

    private static string WithoutFences(string text) => Fence().Replace(text, "");

    // As GitHub derives them: punctuation is dropped, and spaces become hyphens.
    private static IEnumerable<string> Anchors(string page) => Heading().Matches(WithoutFences(page))
        .Select(heading => string.Concat(heading.Groups[1].Value.Trim().Replace(' ', '-').Where(c => char.IsLetterOrDigit(c) || c is '-' or '_')));

    [GeneratedRegex("^#+ (.*)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex("```(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Fence();

    [GeneratedRegex(@"^\| Folder \|.*\n(?:\|(?<cell>[^|]*)\|.*\n)+", RegexOptions.Multiline)]
    private static partial Regex FolderTable();

    [GeneratedRegex("`([^`\n]+)`")]
    private static partial Regex CodeMark();

    [GeneratedRegex(@"\b[A-Za-z_][A-Za-z0-9_]*\b")]
    private static partial Regex Word();

    [GeneratedRegex(@"\b(?:[A-Z][a-z0-9]+){2,}\b")]
    private static partial Regex PascalName();

    [GeneratedRegex(@"(?<![\w/.])(?:src|tests|samples|benchmarks|docs|eng)/[\w./-]+")]
    private static partial Regex RepositoryPath();

    [GeneratedRegex(@"\]\(([^)\s]+)\)")]
    private static partial Regex Link();
}
