using System.Security.Cryptography;
using System.Text;

namespace RaftKv.MutantDraw;

/// <summary>Draws mutations, and writes a copy of the source that contains them all, each behind a switch.</summary>
internal static class Draw
{
    public const string Folder = "artifacts/draw";

    /// <summary>The list of mutants, one on each line. A mutant's ID is the number of its line, from 0.</summary>
    public const string List = Folder + "/mutants.tsv";

    private const string Switch = """
        internal static class MutantSwitch
        {
            public static readonly Func<int, bool> IsOn = (Func<int, bool>)AppContext.GetData("MutantSwitch")!;
        }
        """;

    private static readonly string[] Projects = ["src/RaftKv.Raft", "src/RaftKv.Storage"];
    private static readonly string[] Mutated = ["src/RaftKv.Raft", "src/RaftKv.Storage/Wal"];

    public static void Write(int count, string seed)
    {
        Mutation[] all = [.. Mutated.SelectMany(Files).Where(file => Path.GetExtension(file) == ".cs").SelectMany(Mutation.In)];

        // Ranking by a hash of the text keeps a draw almost the same after the source is edited.
        (int Id, Mutation Mutation)[] drawn =
        [
            .. all.GroupBy(mutation => $"{seed} {mutation.File} {mutation.Change}")
                .SelectMany(equal => equal.Select((mutation, nth) => (Mutation: mutation, Rank: Hash($"{equal.Key} {nth}"))))
                .OrderBy(each => each.Rank, StringComparer.Ordinal).Take(count).Select(each => each.Mutation).Index(),
        ];
        foreach (string file in Projects.Append("src/Shared").SelectMany(Files).Append("src/Directory.Build.props"))
            WriteCopy(file, Insert(File.ReadAllText(file), drawn.Where(each => each.Mutation.File == file)));
        foreach (string project in Projects)
            WriteCopy(project + "/MutantSwitch.cs", Switch);
        File.WriteAllLines(List, drawn.Select(each => $"{each.Mutation.File}:{each.Mutation.Line}\t{each.Mutation.Change}"));
        Console.WriteLine($"Drew {drawn.Length} of {all.Length} possible mutants.");
    }

    private static string Insert(string source, IEnumerable<(int Id, Mutation Mutation)> mutants)
    {
        // Where several guards start at one position, the guard of the longest node must come first.
        List<(int Position, int SubRevision, string Text)> insertions = [];
        foreach ((int id, Mutation mutation) in mutants)
        {
            (string before, string after) = mutation.Guard(id);
            insertions.Add((mutation.Node.Span.Start, -mutation.Node.Span.Length, before));
            insertions.Add((mutation.Node.Span.End, int.MinValue, after));
        }

        StringBuilder text = new(source);
        foreach ((int position, _, string inserted) in insertions.OrderByDescending(each => (each.Position, each.SubRevision)))
            text.Insert(position, inserted);
        return text.ToString();
    }

    private static void WriteCopy(string file, string text)
    {
        string copy = Path.Combine(Folder, file);
        Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
        File.WriteAllText(copy, text);
    }

    private static IEnumerable<string> Files(string folder) => Directory.GetFiles(folder, "*", SearchOption.AllDirectories)
        .Select(file => file.Replace('\\', '/')).Where(file => !file.Split('/').Any(part => part is "bin" or "obj"));

    private static string Hash(string text) => Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
