using System.Diagnostics;
using System.Globalization;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Support;

/// <summary>A shell that takes one command after the other, as somebody at a terminal would type them.</summary>
internal sealed class Shell : IAsyncDisposable
{
    private const string EndMark = "--- end of command, exit code ";

    private static readonly TimeSpan StepDeadline = TimeSpan.FromMinutes(6);

    private readonly Process _process;
    private readonly Task<string> _errors;
    private readonly string _folder;

    private Shell(Process process, string folder)
    {
        _process = process;
        _folder = folder;
        _errors = process.StandardError.ReadToEndAsync();
    }

    /// <summary>Starts a shell in a folder, with <c>raftkv</c> and a folder of other programs in its path.</summary>
    public static Shell Start(string folder, string programs)
    {
        ProcessStartInfo start = new("bash", ["--norc", "--noprofile"])
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            UseShellExecute = false,
        };
        string tools = Directory.CreateDirectory(Path.Combine(folder, "tools")).FullName;
        File.CreateSymbolicLink(Path.Combine(tools, "raftkv"), Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli"));
        start.Environment["PATH"] = $"{tools}:{programs}:{Environment.GetEnvironmentVariable("PATH")}";
        return new Shell(Process.Start(start)!, folder);
    }

    /// <summary>Reserves two blocks of ten ports, and returns their numbers without the last digit.</summary>
    public static (string One, string Other) FreeTens() => ($"{FreePorts.ReserveBlock() / 10}", $"{FreePorts.ReserveBlock() / 10}");

    /// <summary>Types the commands of a page, each of which has to succeed and print what the page says.</summary>
    /// <param name="steps">The commands.</param>
    /// <param name="adapt">Makes a line of the page one for this machine.</param>
    public async Task FollowAsync(IEnumerable<Runbook.Step> steps, Func<string, string> adapt)
    {
        foreach (Runbook.Step step in steps)
        {
            Runbook.Step here = new(adapt(step.Command), [.. step.Printed.Select(adapt)]);
            using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
            deadline.CancelAfter(StepDeadline);
            (int exitCode, IReadOnlyList<string> lines) = (-1, [$"nothing more within {StepDeadline.TotalSeconds:0} s"]);
            try
            {
                (exitCode, lines) = await RunAsync(here.Command, deadline.Token);
            }
            catch (OperationCanceledException) when (!TestContext.Current.CancellationToken.IsCancellationRequested)
            {
                // Told below, with the logs.
            }
            if (exitCode != 0 || !here.Matches(lines))
                Assert.Fail($"$ {here.Command}\nended with {exitCode} and printed\n{string.Join('\n', lines)}\n\n{await EndAsync()}");
        }
    }

    /// <summary>Runs one command; returns its exit code and the lines that it printed.</summary>
    public async Task<(int ExitCode, IReadOnlyList<string> Lines)> RunAsync(string command, CancellationToken cancellationToken)
    {
        await _process.StandardInput.WriteAsync($"{command}\necho \"{EndMark}$?\"\n".AsMemory(), cancellationToken);
        await _process.StandardInput.FlushAsync(cancellationToken);
        List<string> lines = [];
        while (await _process.StandardOutput.ReadLineAsync(cancellationToken) is { } line)
        {
            if (line.StartsWith(EndMark, StringComparison.Ordinal))
                return (int.Parse(line[EndMark.Length..], CultureInfo.InvariantCulture), lines);
            lines.Add(line);
        }
        return (-1, lines);
    }

    /// <summary>Ends the shell and what it started; returns what all of them wrote to standard error, the ends of logs included.</summary>
    public async Task<string> EndAsync()
    {
        if (!_process.HasExited)
            _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        List<string> reported = [await _errors];
        foreach (string file in Directory.GetFiles(_folder, "*.log").Order(StringComparer.Ordinal))
            reported.Add($"{Path.GetFileName(file)}:\n{string.Join('\n', (await File.ReadAllLinesAsync(file)).TakeLast(30))}");
        return string.Join('\n', reported);
    }

    public async ValueTask DisposeAsync()
    {
        await EndAsync();
        _process.Dispose();
    }
}
