using System.Text.RegularExpressions;

namespace RaftKv.Cluster.Tests;

/// <summary>The sample's commands for operators, on a fresh cluster of real processes.</summary>
[Long]
public sealed partial class CommandTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact, Slow]
    public async Task Every_documented_cluster_command_prints_the_documented_output()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The commands are for a shell.");
        IReadOnlyList<Runbook.Step> steps = Runbook.Read(await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "Commands.txt"), Cancel));
        Assert.True(steps.Count > 25, "Few commands were read.");
        using TemporaryFolder folder = new();
        await using Shell shell = Shell.Start(folder.Path, AppContext.BaseDirectory);
        (string raft, string control) = Shell.FreeTens();

        // Free ports, and the patience of a busy machine. Who is killed has gone before the next command.
        await shell.FollowAsync(steps, line => KillCommand().Replace(line, "$0; wait $1 || true")
            .Replace("127.0.0.1:700", $"127.0.0.1:{raft}", StringComparison.Ordinal)
            .Replace("localhost:700", $"localhost:{raft}", StringComparison.Ordinal)
            .Replace("127.0.0.1:800", $"127.0.0.1:{control}", StringComparison.Ordinal)
            .Replace("Cluster wait ", "Cluster wait --seconds 300 ", StringComparison.Ordinal)
            .Replace("Cluster node ", "Cluster node --request-seconds 60 ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_sample_restores_a_member_from_a_backup_and_forces_a_new_cluster()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The commands are for a shell.");
        using TemporaryFolder folder = new();
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = Path.Combine(folder.Path, "old") }, Cancel))
        await using (FileStream backup = File.Create(Path.Combine(folder.Path, "backup")))
            await store.BackupAsync(backup, serializable: true, Cancel);
        await using Shell shell = Shell.Start(folder.Path, AppContext.BaseDirectory);

        (int _, IReadOnlyList<string> lines) = await shell.RunAsync(
            "Cluster restore --file backup --id 2 --cluster a --data new --member 1=127.0.0.1:1 --member 2=127.0.0.1:2", Cancel);
        Assert.Equal(["Node 2 of cluster a begins at revision 1000000001."], lines);
        (_, lines) = await shell.RunAsync("Cluster force-new-cluster --data new --cluster b", Cancel);
        Assert.StartsWith("Node 2 of cluster a is now the only member of cluster b", Assert.Single(lines), StringComparison.Ordinal);
    }

    [GeneratedRegex("^kill -9 (.*)$")]
    private static partial Regex KillCommand();
}
