using System.Diagnostics;
using RaftKv.Cli;

namespace RaftKv.Tests.Support;

/// <summary>One run of <c>raftkv serve</c> or of etcd with just the flags and variables that it is given. It need not come to serve.</summary>
internal sealed class ServerRun : IAsyncDisposable
{
    private readonly ServerLog _log = new();
    private readonly CancellationTokenSource _stop = new();
    private Process? _process;

    private ServerRun()
    {
    }

    /// <summary>Completes with the exit code.</summary>
    public Task<int> Ended { get; private set; } = null!;

    public string Log => _log.ToString();

    /// <summary>What starts <c>raftkv serve</c> as a process.</summary>
    public static string[] Own => ["dotnet", Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"), "serve"];

    /// <summary>Runs <c>raftkv serve</c> within this process. A test that waits for a request to time out keeps the default timeout.</summary>
    public static ServerRun Here(IEnumerable<string> flags, Dictionary<string, string>? variables = null, bool expectsTimeout = false)
    {
        ServerRun run = new();
        Surroundings around = new(run._log, run._log, variables ?? [], run._stop.Token)
        {
            ServerRequestTimeout = expectsTimeout ? null : TestServer.RequestTimeoutFor(flags),
        };
        run.Ended = Task.Run(() => CommandLine.RunAsync("raftkv", ["serve", .. flags], around));
        return run;
    }

    /// <summary>Runs a command as a process of its own.</summary>
    public static ServerRun Apart(string[] command, string folder, Dictionary<string, string>? variables = null)
    {
        ProcessStartInfo start = new(command[0], command[1..]) { WorkingDirectory = folder };
        foreach ((string name, string value) in variables ?? [])
            start.Environment[name] = value;
        ServerRun run = new();
        Process process = run._process = Programs.Launch(start, run._log);
        run.Ended = process.WaitForExitAsync().ContinueWith(_ => process.ExitCode, TaskScheduler.Default);
        return run;
    }

    /// <summary>Waits until it serves clients or has ended.</summary>
    /// <returns>The exit code; null when it serves.</returns>
    public async Task<int?> SettleAsync()
    {
        await Until.True(() => _log.Ready.IsCompleted || Ended.IsCompleted, "the server serves or ends");
        return _log.Ready.IsCompleted ? null : await Ended;
    }

    public async Task<ServerRun> ServesAsync()
    {
        Assert.True(await SettleAsync() is null, Log);
        return this;
    }

    public async Task ReportsAsync(string text)
    {
        await Until.True(() => Log.Contains(text, StringComparison.Ordinal) || Ended.IsCompleted, $"the server says '{text}'");
        Assert.True(Log.Contains(text, StringComparison.Ordinal), $"'{text}' is not in:\n{Log}");
    }

    /// <summary>Stops it; a process is killed.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
            return;
        if (_process is { HasExited: false })
            _process.Kill(entireProcessTree: true);
        await _stop.CancelAsync();
        await Ended.WaitAsync(Until.WaitLimit);
        _process?.Dispose();
        _stop.Dispose();
        await _log.DisposeAsync();
    }
}
