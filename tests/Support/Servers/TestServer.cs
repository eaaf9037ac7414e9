using System.Diagnostics;
using RaftKv.Cli;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Support;

/// <summary>
/// A server on ports and in a directory of its own: the program <c>raftkv</c>, run within this process, which is quick, or as a process of its
/// own, which can be killed; or an etcd.
/// </summary>
internal sealed class TestServer : IAsyncDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    private readonly TemporaryFolder _directory = new();
    private readonly CancellationTokenSource _stop = new();
    private ServerLog _log = new();
    private Process? _process;
    private Task _ended = Task.CompletedTask;
    private int _disposed;

    private TestServer(string scheme) => Scheme = scheme;

    public int Port { get; } = FreePort();

    public string Scheme { get; }

    public string Url => $"{Scheme}://127.0.0.1:{Port}";

    /// <summary>What it has said.</summary>
    public string Log => _log.ToString();

    public string DataDirectory => Path.Combine(_directory.Path, "data");

    public static Task<TestServer> StartAsync(params string[] flags) => new TestServer("http").StartHereAsync(flags);

    /// <summary>Starts it with TLS for clients and members, and clients that must show a certificate.</summary>
    public static Task<TestServer> StartSecureAsync(CertificateFolder files, params string[] flags) =>
        new TestServer("https").StartHereAsync([.. files.ServerFlags, .. flags]);

    /// <summary>Starts it with TLS, for clients with and without a certificate.</summary>
    public static Task<TestServer> StartOpenAsync(CertificateFolder files) =>
        new TestServer("https").StartHereAsync([.. files.ServerFlags, "--trusted-ca-file=", "--client-cert-auth=false"]);

    /// <summary>Starts it as a process of its own, which can be killed, with TLS by the files that the flags name.</summary>
    public static Task<TestServer> StartSecureProgramAsync(params string[] flags) => new TestServer("https").StartProgramAsync(OwnProgram(), flags);

    /// <summary>Starts a cluster of three with TLS.</summary>
    public static async Task<TestServer[]> StartThreeAsync(CertificateFolder files)
    {
        (string Name, int Port)[] members = [("etcd-1", FreePort()), ("etcd-2", FreePort()), ("etcd-3", FreePort())];
        string cluster = string.Join(',', members.Select(member => $"{member.Name}=https://127.0.0.1:{member.Port}"));
        return await Task.WhenAll(members.Select(member => StartSecureAsync(files, PeerFlags(member.Name, member.Port, cluster, "https"))));
    }

    /// <summary>Starts a cluster of two with TLS, each with flags of its own, and does not wait for them to find each other.</summary>
    public static TestServer[] BeginTwo(string[] first, string[] second)
    {
        (int one, int two) = (FreePort(), FreePort());
        string cluster = $"a=https://127.0.0.1:{one},b=https://127.0.0.1:{two}";
        return
        [
            new TestServer("https").BeginHere([.. PeerFlags("a", one, cluster, "https"), .. first]),
            new TestServer("https").BeginHere([.. PeerFlags("b", two, cluster, "https"), .. second]),
        ];
    }

    /// <summary>Waits until it has said something.</summary>
    public async Task ReportsAsync(string text)
    {
        bool HasReported() => Log.Contains(text, StringComparison.Ordinal);
        await Until.True(() => HasReported() || _ended.IsCompleted, $"the server says '{text}'");
        Assert.True(HasReported(), Log);
    }

    /// <summary>Starts a cluster of three.</summary>
    /// <param name="processes">How many of them are processes of their own.</param>
    public static async Task<TestServer[]> StartThreeAsync(int processes = 1)
    {
        (string Name, int Port)[] members = [("a", FreePort()), ("b", FreePort()), ("c", FreePort())];
        string cluster = string.Join(',', members.Select(member => $"{member.Name}=http://127.0.0.1:{member.Port}"));
        return await Task.WhenAll(members.Select((member, at) => at < processes
            ? new TestServer("http").StartProgramAsync(OwnProgram(), PeerFlags(member.Name, member.Port, cluster))
            : StartAsync(PeerFlags(member.Name, member.Port, cluster))));
    }

    /// <summary>Starts it as a process of its own, which is killed at its end.</summary>
    public static Task<TestServer> StartProcessAsync(string[] flags) => new TestServer("http").StartProgramAsync(OwnProgram(), flags);

    /// <summary>Starts another build, by its <c>RaftKv.Cli.dll</c>.</summary>
    public static Task<TestServer> StartReleasedAsync(string program, params string[] flags) =>
        new TestServer("http").StartProgramAsync(new ProcessStartInfo("dotnet", [program, "serve"]), flags);

    /// <summary>Starts a member that was added to a cluster.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="port">Where the others reach it.</param>
    /// <param name="cluster">What <c>member add</c> told.</param>
    public static Task<TestServer> StartAddedAsync(string name, int port, string cluster) =>
        StartAsync([.. PeerFlags(name, port, cluster), "--initial-cluster-state=existing"]);

    /// <summary>Starts the etcd that is installed; null where none is.</summary>
    public static async Task<TestServer?> StartEtcdAsync(params string[] flags) =>
        Programs.Find("etcd") is { } etcd ? await StartEtcdAsync(etcd, flags) : null;

    /// <summary>Starts an etcd.</summary>
    public static Task<TestServer> StartEtcdAsync(string program, string[] flags) =>
        new TestServer("http").StartProgramAsync(new ProcessStartInfo(program), flags);

    /// <summary>Starts an etcd with TLS, and clients that must show a certificate.</summary>
    public static Task<TestServer> StartSecureEtcdAsync(string program, CertificateFolder files) =>
        new TestServer("https").StartProgramAsync(new ProcessStartInfo(program), files.ServerFlags);

    /// <summary>Runs a command of <c>raftkv</c> to its end.</summary>
    public static async Task<(int ExitCode, string Output)> RunAsync(IReadOnlyDictionary<string, string> environment, params string[] arguments)
    {
        using ServerLog log = new();
        Surroundings around = new(log, log, new Dictionary<string, string>(environment), CancellationToken.None);
        int exitCode = await CommandLine.RunAsync("raftkv", ["serve", .. arguments], around).WaitAsync(WaitLimit);
        return (exitCode, log.ToString());
    }

    public static int FreePort() => FreePorts.Next();

    /// <summary>
    /// The request timeout of a server in this process. A server that starts alone times out only if the machine stalls, so it waits longer. A
    /// member of a larger cluster keeps the default, because tests take its quorum away.
    /// </summary>
    public static TimeSpan? RequestTimeoutFor(IEnumerable<string> flags) =>
        flags.Any(static flag => flag.StartsWith("--initial-cluster=", StringComparison.Ordinal) && flag.Contains(',', StringComparison.Ordinal))
            ? null
            : WaitLimit;

    /// <summary>Kills it; only one that is a process.</summary>
    public async Task KillAsync()
    {
        _process!.Kill(entireProcessTree: true);
        await _ended.WaitAsync(WaitLimit);
    }

    /// <summary>Starts one that was killed again, with what it has on disk.</summary>
    public Task RestartAsync()
    {
        ProcessStartInfo start = _process!.StartInfo;
        _process.Dispose();
        _log = new ServerLog();
        return LaunchAsync(start);
    }

    /// <summary>Stops it; one that is a process is killed.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        if (_process is { HasExited: false })
            _process.Kill(entireProcessTree: true);
        await _stop.CancelAsync();
        await _ended.WaitAsync(WaitLimit);
        _process?.Dispose();
        _stop.Dispose();
        await _log.DisposeAsync();
        _directory.Dispose();
    }

    private static string[] PeerFlags(string name, int port, string cluster, string scheme = "http") =>
    [
        $"--name={name}", $"--initial-cluster={cluster}", $"--listen-peer-urls={scheme}://127.0.0.1:{port}",
        $"--initial-advertise-peer-urls={scheme}://127.0.0.1:{port}",
    ];

    private static ProcessStartInfo OwnProgram()
    {
        ProcessStartInfo start = new("dotnet");
        start.ArgumentList.Add(Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"));
        start.ArgumentList.Add("serve");
        return start;
    }

    // Later flags count.
    private string[] Complete(string[] flags)
    {
        int peer = FreePort();
        return
        [
            $"--data-dir={DataDirectory}", $"--listen-client-urls={Url}", $"--advertise-client-urls={Url}",
            $"--listen-peer-urls={Scheme}://127.0.0.1:{peer}", $"--initial-advertise-peer-urls={Scheme}://127.0.0.1:{peer}",
            $"--initial-cluster=default={Scheme}://127.0.0.1:{peer}", .. flags,
        ];
    }

    private Task<TestServer> StartHereAsync(string[] flags) => BeginHere(flags).WaitAsync();

    private TestServer BeginHere(string[] flags)
    {
        Surroundings around = new(_log, _log, new Dictionary<string, string>(), _stop.Token) { ServerRequestTimeout = RequestTimeoutFor(flags) };
        _ended = Task.Run(() => CommandLine.RunAsync("raftkv", ["serve", .. Complete(flags)], around));
        return this;
    }

    private Task<TestServer> StartProgramAsync(ProcessStartInfo start, string[] flags)
    {
        foreach (string flag in Complete(flags))
            start.ArgumentList.Add(flag);
        return LaunchAsync(start);
    }

    private Task<TestServer> LaunchAsync(ProcessStartInfo start)
    {
        _process = Programs.Launch(start, _log);
        _ended = _process.WaitForExitAsync();
        return WaitAsync();
    }

    private async Task<TestServer> WaitAsync()
    {
        if (await Task.WhenAny(_log.Ready, _ended).WaitAsync(WaitLimit) == _ended)
            Assert.Fail($"The server has ended:\n{Log}");
        return this;
    }
}
