using System.Runtime.CompilerServices;

namespace RaftKv.Raft.Tests.Traces;

/// <summary>Replays every trace file in this folder. The output must match the recording exactly, and the invariants must hold.</summary>
public sealed class TraceTests
{
    public static TheoryData<string> Files =>
        [.. Directory.GetFiles(Folder(), "*.txt").Select(path => Path.GetFileNameWithoutExtension(path)).Order(StringComparer.Ordinal)];

    [Theory]
    [MemberData(nameof(Files))]
    public void Replaying_a_trace_reproduces_it_exactly(string file)
    {
        string path = Path.Combine(Folder(), file + ".txt");
        string recorded = File.ReadAllText(path);
        string replayed = TraceRunner.Replay(recorded);
        if (Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            File.WriteAllText(path, replayed);
        else
            Assert.Equal(recorded, replayed);
    }

    [Theory]
    [MemberData(nameof(Files))]
    public void Every_trace_starts_with_a_comment(string file)
    {
        string first = File.ReadLines(Path.Combine(Folder(), file + ".txt")).First();
        Assert.StartsWith("# ", first, StringComparison.Ordinal);
    }

    [Fact]
    public void The_README_lists_exactly_the_existing_traces()
    {
        string tour = File.ReadAllText(Path.Combine(Folder(), "README.md"));
        IEnumerable<string> named = tour.Split('`').Where((_, location) => location % 2 == 1).Order(StringComparer.Ordinal);
        Assert.Equal(Files.Select(file => file.Data), named);
    }

    private static string Folder([CallerFilePath] string thisFile = "") => Path.GetDirectoryName(thisFile)!;
}
