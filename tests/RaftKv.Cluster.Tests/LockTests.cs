using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Cluster.Tests;

/// <summary>Two processes never share a directory.</summary>
public sealed class LockTests
{
    [Long]
    [Fact]
    public async Task A_directory_is_locked_even_if_dotnet_file_locking_is_disabled()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The env of coreutils sets the switch, and Windows has none.");
        using TemporaryFolder folder = new();
        string[] arguments =
        [
            "DOTNET_SYSTEM_IO_DISABLEFILELOCKING=1", SampleProgram.Path, "node", "--id", "1", "--cluster", "locked", "--data", folder.Path,
            "--exit-with-parent",
        ];
        await using NodeProcess first = NodeProcess.Start(arguments, "env");
        await first.ReadyAsync(TestContext.Current.CancellationToken);
        await using NodeProcess second = NodeProcess.Start(arguments, "env");
        IOException refusal = await Assert.ThrowsAsync<IOException>(() => second.ReadyAsync(TestContext.Current.CancellationToken));
        Assert.Contains("in use by another", refusal.Message, StringComparison.Ordinal);
    }
}
