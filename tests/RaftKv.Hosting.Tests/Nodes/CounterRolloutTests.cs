using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>The service of docs/using/hosting-a-state-machine.md runs as three processes. The test plays the service that its job calls.</summary>
[Long]
public sealed class CounterRolloutTests : IDisposable
{
    // Far more than the page's other job adds during the test.
    private const long Million = 1_000_000;

    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _ports = FreePorts.Pick(7);
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Until.WaitLimit };
    private readonly Process?[] _replicas = new Process?[3];
    private readonly ConcurrentQueue<string> _log = [];
    private readonly ConcurrentQueue<(int Replica, TaskCompletionSource<long> Response)> _calls = [];
    private int _leaderStops;

    [Fact, Slow]
    public async Task The_totals_stay_equal_and_jobs_do_not_overlap_through_an_update_a_rollback_and_an_outage()
    {
        string oldBuild = CounterProgram.Build(Path.Combine(_folder.Path, "old"), hasNewCommand: false);
        string newBuild = CounterProgram.Build(Path.Combine(_folder.Path, "new"), hasNewCommand: true);
        for (int replica = 0; replica < 3; replica++)
            Start(replica, oldBuild, isNew: false);
        await ReadEqualMillionsAsync();

        // The sales service is still down.
        await Until.True(() => _log.Count(static line => line.Contains("HttpRequestException", StringComparison.Ordinal)) >= 3, "the job retries");
        await using WebApplication sales = await StartSalesServiceAsync();
        await PostAsync(0, $"add/{400 * Million}");
        foreach (string build in new[] { newBuild, oldBuild, newBuild })
        {
            for (int replica = 0; replica < 3; replica++)
            {
                await StopAsync(replica);
                Start(replica, build, isNew: build == newBuild);
                await ReadEqualMillionsAsync();
                Assert.Equal(build == newBuild ? "Conflict" : "NotFound", await PostAsync(replica, "double"));
                Assert.Equal("0", await PostAsync(replica, "raw/02"));
            }
        }
        long millions = await ReadEqualMillionsAsync();
        await Until.True(async () => await PostAsync(0, "activate") == "", "the format is active");
        await Until.True(async () => await PostAsync(1, "double") != "Conflict", "the command is allowed");

        Assert.InRange(_leaderStops, 3, 9);
        Assert.InRange(millions, 400, 400 + _leaderStops);
        Assert.Equal("0", await PostAsync(2, "raw/0909"));
        Assert.Equal(2 * millions, await ReadEqualMillionsAsync());
        await StopAsync(0);
        Start(0, oldBuild, isNew: false);
        Assert.NotEqual(0, await WaitForExitAsync(0));
        Assert.Contains(_log, static line => line.Contains("Install a build that supports 4.2", StringComparison.Ordinal));
    }

    public void Dispose()
    {
        foreach (Process process in _replicas.OfType<Process>())
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }
        foreach (string line in _log.TakeLast(1000))
            TestContext.Current.TestOutputHelper?.WriteLine(line);
        _http.Dispose();
        _folder.Dispose();
    }

    private async Task<WebApplication> StartSalesServiceAsync()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(_ports[6]));
        WebApplication service = builder.Build();
        service.Run(async http =>
        {
            TaskCompletionSource<long> response = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _calls.Enqueue((http.Request.Path.Value![1] - '0', response));
            await http.Response.WriteAsync($"{await response.Task.WaitAsync(http.RequestAborted)}");
        });
        await service.StartAsync();
        return service;
    }

    private void Start(int replica, string program, bool isNew)
    {
        // The long election timeout keeps a busy machine from moving the leadership.
        string[] arguments =
        [
            program, $"--urls=http://{_ports[replica]}", $"--SalesUrl=http://{_ports[6]}/{replica}", "--RaftNode:ElectionTicks=60",
            $"--RaftNode:Peers={string.Join(',', _ports.Skip(3).Take(3))}", $"--RaftNode:Listen={_ports[3 + replica]}",
            "--environment=Development", $"--RaftNode:DataDirectory=data{replica}", $"--RaftNode:ActivatesFormats={!isNew}",
            $"--RaftNode:RequestTimeout={TestHost.RequestTime}",
            "--Logging:LogLevel:Microsoft=Warning", "--Logging:Console:FormatterName=simple", "--Logging:Console:FormatterOptions:SingleLine=true",
        ];
        ProcessStartInfo start = new("dotnet", arguments)
        {
            WorkingDirectory = _folder.Path,
            RedirectStandardOutput = true,
            // FORCE and RESTORE must not start a recovery.
            Environment = { ["FORCE"] = "1", ["RESTORE"] = "1", ["no_proxy"] = "127.0.0.1", ["DOTNET_TC_CallCounting"] = "0" },
        };
        Process process = _replicas[replica] = Process.Start(start)!;
        process.OutputDataReceived += (_, line) => _log.Enqueue($"{replica}: {line.Data}");
        process.BeginOutputReadLine();
    }

    // If the replica leads, it is stopped while its job waits for a slow response.
    private async Task StopAsync(int replica)
    {
        long millions = await ReadEqualMillionsAsync();
        for (int count = _calls.Count; count > 0 && _calls.TryDequeue(out (int, TaskCompletionSource<long> Response) earlier); count--)
            earlier.Response.TrySetResult(0);
        await Until.True(() => !_calls.IsEmpty, "the job calls");
        (int leader, TaskCompletionSource<long> response) = _calls.First();
        int earlierLines = _log.Count;
        Stopwatch elapsed = Stopwatch.StartNew();
        await PostAsync(replica, "stop");
        if (leader != replica)
        {
            Assert.Equal(0, await WaitForExitAsync(replica));
            return;
        }

        _leaderStops++;
        await Task.Delay(TimeSpan.FromSeconds(0.7), TimeProvider.System);
        int runningJobs = _calls.Count;
        response.SetResult(Million);
        await Until.True(() => _calls.Any(call => call.Replica != replica), "the job has moved");
        elapsed.Stop();
        Assert.Equal(0, await WaitForExitAsync(replica));
        // On a stalled machine, the job can miss the three seconds that the transfer waits.
        if (_log.Skip(earlierLines).Any(static line => line.Contains("RaftNode[426]", StringComparison.Ordinal)))
            Assert.InRange(elapsed.Elapsed, TimeSpan.FromSeconds(2.9), TimeSpan.MaxValue);
        else
            Assert.Equal((1, millions + 1), (runningJobs, ParseMillions(await PostAsync((replica + 1) % 3, "state"))));
    }

    private async Task<int> WaitForExitAsync(int replica)
    {
        await _replicas[replica]!.WaitForExitAsync().WaitAsync(Until.WaitLimit, TimeProvider.System);
        using Process process = _replicas[replica]!;
        _replicas[replica] = null;
        return process.ExitCode;
    }

    private static long ParseMillions(string state) => long.Parse(state.Split('=')[^1], CultureInfo.InvariantCulture) / Million;

    private async Task<long> ReadEqualMillionsAsync()
    {
        await Until.True(async () => (await PostToAllAsync("ready")).All(static status => status == "Healthy"), "all replicas are ready");
        string[] states = [];
        await Until.True(
            async () => (states = await PostToAllAsync("state")).DistinctBy(static state => state[..(state.LastIndexOf('=') + 1)]).Count() == 1,
            "all replicas are at one log position");
        return ParseMillions(Assert.Single(states.Distinct()));
    }

    private Task<string[]> PostToAllAsync(string path) => Task.WhenAll(Enumerable.Range(0, 3).Select(replica => PostAsync(replica, path)));

    // Returns the response, or the status or error of a failure.
    private async Task<string> PostAsync(int replica, string path)
    {
        Assert.False(_replicas[replica]!.HasExited, $"Replica {replica} has exited.");
        try
        {
            using HttpResponseMessage response = await _http.PostAsync(new Uri($"http://{_ports[replica]}/{path}"), null);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : $"{response.StatusCode}";
        }
        catch (HttpRequestException failure)
        {
            return failure.Message;
        }
    }
}
