using System.Collections.Concurrent;
using System.Diagnostics;
using RaftKv.Client;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released;

/// <summary>A server with etcd's flags, as a process of its own. It is killed when it is disposed.</summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    /// <summary>The password of every user.</summary>
    public const string Password = "released";

    /// <summary>The program <c>raftkv</c> of this build.</summary>
    public static readonly string RaftKv = Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll");

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly ConcurrentQueue<string> _log = new();
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;

    private ServerProcess(string program, string[] arguments, string url)
    {
        Url = url;
        ProcessStartInfo start = program.EndsWith(".dll", StringComparison.Ordinal)
            ? new("dotnet", [program, .. arguments])
            : new(program, arguments);
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        _process = new Process { StartInfo = start };
        _process.OutputDataReceived += Hear;
        _process.ErrorDataReceived += Hear;
        _process.Start();
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>Where clients reach it.</summary>
    public string Url { get; }

    /// <summary>What it has said.</summary>
    public string Log => string.Join('\n', _log);

    public static string FreeUrl() => $"http://{FreePorts.Pick(1)[0]}";

    /// <summary>Starts the only member of a cluster. The address that stands in its directory is never dialled.</summary>
    public static Task<ServerProcess> StartAloneAsync(string program, string directory) =>
        StartAsync(program, directory, FreeUrl(), $"--listen-peer-urls={FreeUrl()}");

    /// <summary>Starts a member and waits until it serves.</summary>
    /// <param name="program">An etcd, or the assembly of a <c>raftkv</c>.</param>
    /// <param name="directory">Its data directory.</param>
    /// <param name="url">Where clients reach it.</param>
    /// <param name="flags">Further flags.</param>
    public static async Task<ServerProcess> StartAsync(string program, string directory, string url, params string[] flags)
    {
        ServerProcess server = Begin(program, directory, url, flags);
        using CancellationTokenSource deadline = new(Patience);
        await Task.WhenAny(server._ready.Task, server._process.WaitForExitAsync(deadline.Token));
        if (server._ready.Task.IsCompleted)
            return server;
        await server.DisposeAsync();
        throw new InvalidOperationException($"{program} does not serve:\n{server.Log}");
    }

    /// <summary>Starts a member and waits for nothing.</summary>
    public static ServerProcess Begin(string program, string directory, string url, params string[] flags)
    {
        string[] command = program.EndsWith(".dll", StringComparison.Ordinal) ? ["serve"] : [];
        return new(program, [.. command, $"--data-dir={directory}", $"--listen-client-urls={url}", $"--advertise-client-urls={url}", .. flags], url);
    }

    /// <summary>Runs a command of <c>raftkv</c>, which must succeed.</summary>
    public static Task RunAsync(params string[] arguments) => RunProgramAsync(RaftKv, arguments);

    /// <summary>The same with the tool of any release.</summary>
    public static async Task RunProgramAsync(string program, params string[] arguments)
    {
        await using ServerProcess tool = new(program, arguments, "");
        await tool._process.WaitForExitAsync().WaitAsync(Patience);
        if (tool._process.ExitCode != 0)
            throw new InvalidOperationException($"raftkv {string.Join(' ', arguments)} failed:\n{tool.Log}");
    }

    /// <summary>A client, signed in where a user is named.</summary>
    public RaftKvClient Connect(string? user = null) =>
        new(new RaftKvClientOptions { EndPoints = Url, User = user, Password = user is null ? null : Password, RequestTimeout = Patience });

    /// <summary>Stops it as a service manager does.</summary>
    public async Task TerminateAsync()
    {
        using (Process kill = Process.Start("sh", ["-c", $"kill {_process.Id}"]))
            await kill.WaitForExitAsync();
        await _process.WaitForExitAsync().WaitAsync(Patience);
    }

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private void Hear(object sender, DataReceivedEventArgs line)
    {
        _log.Enqueue(line.Data ?? "");
        if (line.Data?.Contains("ready to serve client requests", StringComparison.Ordinal) == true)
            _ready.TrySetResult();
    }
}
