using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.WebConsole.Tests;

/// <summary>
/// Replicas of samples/Orders as an orchestrator runs them: each start has new addresses, discovery shows all that run, and customers are sent to
/// those that are ready. It does nothing to them but start and stop.
/// </summary>
internal sealed class ShopFleet : IDisposable
{
    private readonly Lock _lock = new();
    private readonly TemporaryFolder _folder = new();
    private readonly List<Replica> _running = [];
    private readonly ConcurrentQueue<Replica> _all = [];
    private int _volumes;

    public HttpClient Client { get; } = new();

    /// <summary>Those that run, the oldest first.</summary>
    public Replica[] Running
    {
        get
        {
            lock (_lock)
                return [.. _running];
        }
    }

    private string PeersPath => Path.Combine(_folder.Path, "peers");

    /// <summary>Starts replicas with empty directories, all at once, and waits until they are ready.</summary>
    public Task StartAsync(int count) => StartAsync([.. Enumerable.Range(0, count).Select(_ => $"volume-{++_volumes}")]);

    /// <summary>Starts a replica on each of the volumes, all at once, and waits until they are ready.</summary>
    public Task StartAsync(string[] volumes) => Task.WhenAll(volumes.Select(async volume =>
    {
        IReadOnlyList<IPEndPoint> ports = FreePorts.Pick(2);
        Replica replica = new(
            volume, ports[0].Port, ports[1],
            ShopProcess.Start(
                $"--Port={ports[0].Port}", $"--PeersFile={PeersPath}", $"--RaftKv:Listen={ports[1]}",
                $"--RaftKv:DataDirectory={Path.Combine(_folder.Path, volume)}", "--Logging:LogLevel:RaftKv=Information",
                "--Logging:LogLevel:Microsoft.Extensions.Diagnostics.HealthChecks=None", "--Logging:Console:FormatterOptions:SingleLine=true",
                "--Logging:Console:FormatterOptions:TimestampFormat=HH:mm:ss.fff ", "--Logging:Console:FormatterName=simple",
                "--StopsWithInput=true"));
        _all.Enqueue(replica);
        Show(running => running.Add(replica));
        await UntilAsync(() => ShopProcess.IsReadyAsync(Client, replica.Port), $"{volume} is ready");
        replica.IsServing = true;
    }));

    /// <summary>Stops replicas in good order, all at once.</summary>
    public Task StopAsync(params Replica[] replicas) => Task.WhenAll(replicas.Select(async replica =>
    {
        replica.IsServing = false;
        Assert.Equal(0, await replica.Process.StopAsync());
        Show(running => running.Remove(replica));
    }));

    public void Kill(Replica replica)
    {
        replica.IsServing = false;
        replica.Process.Kill();
        Show(running => running.Remove(replica));
    }

    /// <summary>Waits until three vote and all of them run; returns them.</summary>
    public async Task<Replica[]> VotersAsync()
    {
        Replica[] voters = [];
        await UntilAsync(
            async () =>
            {
                JsonNode status = JsonNode.Parse(await Client.GetStringAsync(new Uri($"http://127.0.0.1:{Running[0].Port}/raftkv/api/status")))!;
                string?[] addresses = [.. status["members"]!.AsArray()
                    .Where(static member => (string?)member!["role"] is "Leader" or "Follower")
                    .Select(static member => (string?)member!["address"])];
                voters = [.. Running.Where(replica => addresses.Contains(replica.Address.ToString()))];
                return addresses.Length == 3 && voters.Length == 3;
            },
            "three that run vote");
        return voters;
    }

    public void Dispose()
    {
        foreach (Replica replica in _all)
        {
            replica.Process.Dispose();
            TestContext.Current.TestOutputHelper?.WriteLine(
                $"--- {replica.Volume} at {replica.Address}\n{string.Join('\n', replica.Process.Lines.TakeLast(200))}");
        }

        Client.Dispose();
        _folder.Dispose();
    }

    // Asked as often as other conditions are, twenty replicas would do little else than answer.
    private static async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        using PeriodicTimer pause = new(TimeSpan.FromMilliseconds(250), TimeProvider.System);
        await Until.True(async () => await pause.WaitForNextTickAsync() && await condition(), what);
    }

    private void Show(Action<List<Replica>> change)
    {
        lock (_lock)
        {
            change(_running);
            File.WriteAllLines(PeersPath + ".new", _running.Select(static replica => replica.Address.ToString()));
            File.Move(PeersPath + ".new", PeersPath, overwrite: true);
        }
    }

    /// <summary>One process: its directory, its port for customers, and its address for the others.</summary>
    internal sealed record Replica(string Volume, int Port, IPEndPoint Address, ShopProcess Process)
    {
        private volatile bool _isServing;

        /// <summary>Whether it became ready and was not told to stop.</summary>
        public bool IsServing { get => _isServing; set => _isServing = value; }
    }
}
