using System.Diagnostics;
using RaftKv.EtcdSamples;

namespace RaftKv.Cli.Tests.Offline;

/// <summary>What the program writes is durable when it says so, and nobody else can read it.</summary>
public sealed class FileSafetyTests
{
    [Long, Slow]
    [Fact]
    public async Task Saving_a_snapshot_fails_if_any_flush_fails()
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        await using TestServer server = await TestServer.StartAsync();
        string file = Path.Combine(sample.Root, "saved.db");
        string[] command = ["snapshot", "save", file, $"--endpoints={server.Url}"];

        await RequireFailureAsync("fdatasync", 1, command);
        Assert.Empty(Directory.GetFiles(sample.Root, "saved.*"));
        await RequireFailureAsync("fsync", 1, command);
    }

    [Long, Slow]
    [Theory]
    [InlineData("fdatasync", 2)]
    [InlineData("fsync", 7)]
    public async Task Restoring_a_snapshot_fails_if_any_flush_fails(string call, int flushes)
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        string snapshot = Path.Combine(sample.Root, "snapshot.db");
        for (int failing = 1; failing <= flushes; failing++)
            await RequireFailureAsync(call, failing, ["snapshot", "restore", snapshot, $"--data-dir={Path.Combine(sample.Root, $"new-{failing}")}"]);
    }

    [Fact]
    public async Task All_created_files_and_directories_are_accessible_only_to_their_owner()
    {
        if (OperatingSystem.IsWindows())
        {
            Assert.Skip("On Windows rights are inherited.");
            return;
        }
        using EtcdSample sample = new("single-3.4.23");
        string[] before = Directory.GetFileSystemEntries(sample.Root, "*", SearchOption.AllDirectories);
        string Named(string name) => Path.Combine(sample.Root, name);
        await using (TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}", $"--log-outputs=stderr,{Named("log")}"))
            await Tool.SucceedAsync("snapshot", "save", Named("saved.db"), $"--endpoints={server.Url}");
        await Tool.SucceedAsync("snapshot", "restore", Named("saved.db"), $"--data-dir={Named("restored/deep")}");
        await Tool.SucceedAsync("export", $"--data-dir={sample.Root}", $"--output={Named("exported")}");
        await Tool.SucceedAsync("salvage", $"--data-dir={sample.Root}", $"--output={Named("salvaged")}");
        await (await TestServer.StartAsync($"--data-dir={Named("fresh/data")}")).DisposeAsync();

        const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        string[] made = [.. Directory.GetFileSystemEntries(sample.Root, "*", SearchOption.AllDirectories).Except(before)];
        Assert.Contains(Named("saved.db"), made);
        foreach (string path in made)
            Assert.True((File.GetUnixFileMode(path) & ~Owner) == 0, $"{path}: {File.GetUnixFileMode(path)}");
    }

    private static async Task RequireFailureAsync(string call, int failing, string[] command)
    {
        (int exitCode, string output) = await Programs.RunAsync(new ProcessStartInfo(await Strace.RequireAsync()),
            [.. Strace.Injecting(call, $"error=EIO:when={failing}"), .. command]);
        Assert.True(exitCode == 1 && output.Contains("on disk is unknown", StringComparison.Ordinal), $"{call} {failing}: {output}");
    }
}
