using System.Diagnostics;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Objects;

/// <summary>Processes of tests/TwoBuilds, whose builds have the same application and differ only in a library that <c>Apply</c> calls.</summary>
public sealed class TwoBuildTests : IDisposable
{
    private const string App = "TwoBuilds.App";
    private const string Rules = "TwoBuilds.Rules.dll";

    private readonly TemporaryFolder _folder = new();
    private readonly string[] _addresses = [.. FreePorts.Pick(3).Select(address => address.ToString())];
    private readonly List<Process> _processes = [];

    [Long, Slow]
    [Fact]
    public async Task No_acknowledged_command_is_lost_when_the_only_replica_with_a_fixed_library_is_killed()
    {
        (string old, string repaired) = (Install("old", Rules), Install("fixed", Path.Combine("FixedRules", Rules)));
        Process[] replicas = [Start(repaired, 0), Start(old, 1), Start(old, 2)];
        foreach (Process replica in replicas)
            await UntilReadAsync(replica);
        int payments = 0;
        for (int i = 0; i < 36; i++)
            payments += await QueryAsync(replicas[0], "pay") == "True" ? 1 : 0;
        Assert.Equal("True", await QueryAsync(replicas[0], "deposit"));

        await KillAsync(replicas[0]);

        // If the last payment succeeded, the others may need the fixed build once more.
        string expected = $"{payments} payments, 1 deposits";
        string survivor = await QueryAsync(replicas[1], "read");
        Assert.True(survivor == expected || survivor.StartsWith(nameof(RaftKvException), StringComparison.Ordinal), $"{survivor}, not {expected}");
        replicas[0] = Start(repaired, 0);
        foreach (Process replica in replicas)
            Assert.Equal(expected, await UntilReadAsync(replica));
    }

    public void Dispose()
    {
        foreach (Process process in _processes)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }
        _folder.Dispose();
    }

    private static Task KillAsync(Process process)
    {
        process.Kill();
        return process.WaitForExitAsync();
    }

    private static async Task<string> QueryAsync(Process replica, string request)
    {
        await replica.StandardInput.WriteLineAsync(request);
        return await replica.StandardOutput.ReadLineAsync().WaitAsync(Until.WaitLimit) ?? throw new EndOfStreamException("The replica has ended.");
    }

    private static async Task<string> UntilReadAsync(Process replica)
    {
        string read = "";
        await Until.True(async () => (read = await QueryAsync(replica, "read")).EndsWith("deposits", StringComparison.Ordinal), "the replica serves");
        return read;
    }

    private string Install(string build, string rules)
    {
        string folder = Directory.CreateDirectory(Path.Combine(_folder.Path, build)).FullName;
        foreach (string pattern in (string[])[App + "*", "RaftKv*.dll", "Microsoft.Extensions.*.dll", "System.*.dll"])
        {
            foreach (string file in Directory.EnumerateFiles(AppContext.BaseDirectory, pattern))
                File.Copy(file, Path.Combine(folder, Path.GetFileName(file)));
        }
        File.Copy(Path.Combine(AppContext.BaseDirectory, rules), Path.Combine(folder, Rules));
        return Path.Combine(folder, App);
    }

    private Process Start(string program, int member)
    {
        _processes.Add(Process.Start(new ProcessStartInfo(program, [Path.Combine(_folder.Path, $"{member}"), $"{member}", .. _addresses])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true,
        })!);
        return _processes[^1];
    }
}
