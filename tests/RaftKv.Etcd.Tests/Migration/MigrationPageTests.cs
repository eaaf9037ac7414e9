using System.Diagnostics;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: docs/operating/migrating-from-etcd.md, followed word by word with a real etcd.</summary>
public sealed class MigrationPageTests
{
    private const string Mark = "--- step ";

    // A step that fails leaves no server behind.
    private const string Preamble = "set -e\ntrap 'for job in $(jobs -p); do kill -9 $job; done; wait' EXIT\n";

    [Fact, External, Slow]
    public Task The_migration_page_commands_print_the_documented_output() => FollowAsync("migrating-from-etcd.md", 12, "etcd", "etcdctl", "bash");

    /// <summary>Runs the commands of a page, for one server on free ports.</summary>
    internal static async Task FollowAsync(string name, int stepsMin, params string[] programs)
    {
        foreach (string program in programs)
            Programs.Require(program);
        string page = await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, name));
        IReadOnlyList<Runbook.Step> steps = Runbook.Read(page);
        Assert.True(steps.Count >= stepsMin, "The page shows few commands.");
        using TemporaryFolder work = new();
        string script = Preamble + string.Concat(steps.Select((step, at) => $"echo '{Mark}{at}'\n{step.Command}\n"));
        (int exitCode, string output) = await Programs.RunAsync(Shell(work), ["-c", script]);
        string[] printed = output.Split(Mark)[1..];
        for (int at = 0; at < printed.Length; at++)
        {
            string[] lines = printed[at].Split('\n', StringSplitOptions.RemoveEmptyEntries)[1..];
            Assert.True(steps[at].Matches(lines), $"{Logs(work)}\n$ {steps[at].Command}\nprinted\n{printed[at]}");
        }
        Assert.True(exitCode == 0 && printed.Length == steps.Count, $"{Logs(work)}\nIt ended with {exitCode} after {output}");
    }

    // The command timeout is on the page: put and get set their deadline before they read the environment.
    private static ProcessStartInfo Shell(TemporaryFolder work)
    {
        DirectoryInfo programs = work.Info.CreateSubdirectory("bin");
        File.CreateSymbolicLink(Path.Combine(programs.FullName, "raftkv"), Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli"));
        string client = $"http://127.0.0.1:{TestServer.FreePort()}";
        string peer = $"http://127.0.0.1:{TestServer.FreePort()}";
        return new ProcessStartInfo("bash")
        {
            WorkingDirectory = work.Path,
            Environment =
            {
                ["PATH"] = $"{programs.FullName}:{Environment.GetEnvironmentVariable("PATH")}",
                ["ETCD_LISTEN_CLIENT_URLS"] = client,
                ["ETCD_ADVERTISE_CLIENT_URLS"] = client,
                ["ETCD_LISTEN_PEER_URLS"] = peer,
                ["ETCD_INITIAL_ADVERTISE_PEER_URLS"] = peer,
                ["ETCD_INITIAL_CLUSTER"] = $"default={peer}",
                ["ETCDCTL_ENDPOINTS"] = client,
                ["ETCDCTL_DIAL_TIMEOUT"] = "60s",
            },
        };
    }

    private static string Logs(TemporaryFolder work) =>
        string.Join('\n', work.Info.GetFiles("*.log").Select(file => File.ReadAllText(file.FullName)));
}
