using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests.Deployment;

/// <summary>The unit of samples/Deployment.</summary>
public sealed class SystemdUnitTests
{
    [Fact, External]
    public async Task The_unit_passes_systemd_verification()
    {
        using TemporaryFolder folder = new();
        string unit = Path.Combine(folder.Path, "raftkv.service");
        string text = await File.ReadAllTextAsync(Chart.PathOf("raftkv.service"));
        string quoted = $"\"{Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli")}\"";
        await File.WriteAllTextAsync(unit, text.Replace("/usr/local/bin/raftkv", quoted, StringComparison.Ordinal));

        (int exitCode, string output) = await Programs.RunAsync("systemd-analyze", "", "verify", unit);

        Assert.True(exitCode == 0, output);
        Assert.DoesNotContain("raftkv.service", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/mnt/backups/raftkv")]
    [InlineData("/var/backups/raftkv")]
    [InlineData("/srv/wal/raftkv")]
    [InlineData("/var/log/raftkv/raftkv.log")]
    public void The_unit_can_write_to_the_usual_backup_and_log_directories(string path)
    {
        string[][] settings = [.. File.ReadLines(Chart.PathOf("raftkv.service")).Select(line => line.Split('=', 2))];
        IEnumerable<string> writable = settings.SelectMany(setting => setting switch
        {
            ["ReadWritePaths", var paths] => paths.Split(' ').Select(one => one.TrimStart('-')),
            ["LogsDirectory", var name] => [$"/var/log/{name}"],
            _ => [],
        });

        Assert.Contains(writable, folder => path.StartsWith($"{folder}/", StringComparison.Ordinal));
    }
}
