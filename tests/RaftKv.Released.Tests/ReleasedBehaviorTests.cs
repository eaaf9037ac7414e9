using System.Diagnostics;

namespace RaftKv.Released.Tests;

/// <summary>Runs tests/Released/Behavior with today's libraries and with those of the last release.</summary>
[External]
public sealed class ReleasedBehaviorTests
{
    [Fact]
    public async Task The_public_API_behaves_as_in_the_last_release_except_for_the_listed_differences()
    {
        string released = Path.GetDirectoryName(Requires.Release())!;
        string[] searchPath = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        Assert.SkipUnless(searchPath.Any(folder => File.Exists(Path.Combine(folder, "etcd"))), "etcd is not installed.");
        using TemporaryFolder data = new();
        await using ServerProcess etcd = await ServerProcess.StartAloneAsync("etcd", data.Path);

        Run[] runs = await Task.WhenAll(RunAsync("today", AppContext.BaseDirectory, etcd.Url), RunAsync(ReleaseManifest.Last, released, etcd.Url));

        List<string> problems = BehaviorComparison.FindProblems(
            await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "differences.txt")), runs[0].Output,
            runs.Skip(1).ToDictionary(run => run.Build, run => run.Output));

        // A scenario that fails in the same way with every build makes no difference, but has not compared anything either.
        problems.InsertRange(0, runs.Where(run => run.ExitCode != 0).Select(run => $"Not all scenarios finished with {run.Build}.\n{run.Errors}"));
        Assert.True(problems.Count == 0, string.Join("\n\n", problems.Prepend("See tests/Released/Behavior/README.md.")));
    }

    private static async Task<Run> RunAsync(string build, string libraries, string etcdUrl)
    {
        ProcessStartInfo start = new("dotnet", [Path.Combine(AppContext.BaseDirectory, "Behavior.dll"), libraries, etcdUrl])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            // The program ends before compiling its code a second time pays.
            Environment = { ["DOTNET_TC_CallCounting"] = "0" },
        };
        using Process process = Process.Start(start)!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            // The program needs four minutes to report a scenario that hangs with tracing off and on.
            await process.WaitForExitAsync().WaitAsync(2 * Until.WaitLimit);
        }
        finally
        {
            process.Kill();
        }

        return new Run(build, process.ExitCode, await output, await errors);
    }

    private sealed record Run(string Build, int ExitCode, string Output, string Errors);
}
