using System.Diagnostics;
using System.Text.RegularExpressions;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Source: docs/using/sharding.md. Its examples run as one program.</summary>
public sealed partial class ShardingGuideTests
{
    private const string ImplicitUsings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Threading;
        global using System.Threading.Tasks;
        """;

    [Long, Slow]
    [Fact]
    public async Task The_guide_creates_moves_and_deletes_groups_and_keeps_their_data()
    {
        using TemporaryFolder folder = new();
        string counter = "sealed class Counter" + Read("building-blocks.md").Split("sealed class Counter")[1].Split("```")[0];
        string text = string.Concat(Example().Matches(Read("sharding.md")).Select(static example => example.Groups[1].Value))
            .Replace("127.0.0.1:700", $"127.0.0.1:{FreePorts.ReserveBlock() / 10}", StringComparison.Ordinal);
        string program = BankProgram.Build(text + counter, folder.Path, ImplicitUsings);

        (int exitCode, string output) = await Programs.RunAsync(new ProcessStartInfo("dotnet") { WorkingDirectory = folder.Path }, [program]);

        Assert.Equal((0, "Shard 1 has 10.\nShard 2 has 20."), (exitCode, output.ReplaceLineEndings("\n").Trim()));
    }

    private static string Read(string page) => File.ReadAllText(Path.Combine(PackageFeed.Root, "docs", "using", page));

    [GeneratedRegex("```cs\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Example();
}
