using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace RaftKv.Tidy;

/// <summary>The working tree the tests were built from, read as text: all files but those in folders that .gitignore names.</summary>
internal static class Repository
{
    public static string Root { get; } = FindRoot();

    private static readonly Lazy<string[]> AllFiles = new(ListFiles);
    private static readonly ConcurrentDictionary<string, Lazy<SyntaxTree>> Trees = new();

    /// <summary>Paths relative to the root, with forward slashes, in ordinal order.</summary>
    public static IEnumerable<string> Files(string under = "", params string[] endings) =>
        AllFiles.Value.Where(file => file.StartsWith(under, StringComparison.Ordinal)
            && (endings.Length == 0 || endings.Any(ending => file.EndsWith(ending, StringComparison.Ordinal))));

    /// <summary>The files of src, and those of the simulator's stories, which follow the same rules of structure.</summary>
    public static IEnumerable<string> LibraryFiles(string ending) => Files("src/", ending).Concat(Files("tests/RaftKv.Testing.Stories/", ending));

    public static string Read(string file) => File.ReadAllText(Path.Combine(Root, file));

    /// <summary>Parses a C# file, once for all tests.</summary>
    public static SyntaxTree Parse(string file) =>
        Trees.GetOrAdd(file, new Lazy<SyntaxTree>(() => CSharpSyntaxTree.ParseText(Read(file), path: file))).Value;

    /// <summary>The public types of the compiled projects in src, without those that Orleans generates.</summary>
    public static IEnumerable<Type> ExportedTypes() => Files("src/", ".csproj")
        .SelectMany(project => Assembly.Load(Path.GetFileNameWithoutExtension(project)).GetExportedTypes())
        .Where(type => !type.Namespace!.StartsWith("OrleansCodeGen", StringComparison.Ordinal));

    private static string FindRoot()
    {
        for (DirectoryInfo? at = new(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            if (File.Exists(Path.Combine(at.FullName, "RaftKv.sln")))
                return at.FullName;
        }

        throw new InvalidOperationException($"No RaftKv.sln above {AppContext.BaseDirectory}.");
    }

    // Not by asking git, which somebody with only the SDK does not have.
    private static string[] ListFiles()
    {
        HashSet<string> ignored = [".git", .. Read(".gitignore").Split('\n').Where(line => line.EndsWith('/')).Select(line => line[..^1])];
        return [.. Walk(Root).Select(file => Path.GetRelativePath(Root, file).Replace('\\', '/')).Order(StringComparer.Ordinal)];

        IEnumerable<string> Walk(string folder) => Directory.EnumerateFiles(folder)
            .Concat(Directory.EnumerateDirectories(folder).Where(inner => !ignored.Contains(Path.GetFileName(inner))).SelectMany(Walk));
    }
}
