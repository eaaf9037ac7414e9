using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Load.Clusters;

/// <summary>An application with an embedded store and default options, in its own process. It measures its own calls when it is asked to.</summary>
internal sealed class StoreProcess(int id, string members, string directory, bool usesHttpPort, bool hasSecret) : IDisposable
{
    public const string Secret = "the secret of a benchmark";

    private const string Command = "as-store";

    private Process _process = null!;

    public long ResidentBytes
    {
        get
        {
            _process.Refresh();
            return _process.WorkingSet64;
        }
    }

    public int ProcessId => _process.Id;

    public TimeSpan ProcessorTime => _process.TotalProcessorTime;

    /// <summary>Starts three that form a cluster. A shared secret turns on TLS between them.</summary>
    public static StoreProcess[] StartCluster(string directory, bool usesHttpPort = false, bool hasSecret = true)
    {
        string members = string.Join(',', Loopback.FreePorts(3).Index().Select(port => $"{port.Index + 1}=127.0.0.1:{port.Item}"));
        StoreProcess[] all =
            [.. Enumerable.Range(1, 3).Select(id => new StoreProcess(id, members, Path.Combine(directory, $"{id}"), usesHttpPort, hasSecret))];
        Array.ForEach(all, member => member.Start());
        return all;
    }

    /// <summary>Waits until all members are ready, and returns the leader.</summary>
    public static async Task<StoreProcess> LeaderAsync(StoreProcess[] all) =>
        all[(int)(await Task.WhenAll(all.Select(member => member.QueryAsync("leader"))))[^1][0] - 1];

    /// <summary>If the arguments ask for such an application, runs it until its input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var number, var members, var directory, var usesHttpPort, var hasSecret])
            return false;
        NodeId id = new(int.Parse(number, null));
        IReadOnlyDictionary<NodeId, EndPoint> addresses = MemberEndPoint.ParseMembers(members);
        await using KeyValueStore store = bool.Parse(usesHttpPort)
            ? await HostAsync(id, members, directory, addresses[id])
            : await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                NodeId = id, Members = addresses, DataDirectory = directory, Listen = (IPEndPoint)addresses[id],
                SharedSecret = bool.Parse(hasSecret) ? Secret : null,
            });
        while (await Console.In.ReadLineAsync() is { } line && line.Split(' ') is [var verb, .. var numbers])
            Console.WriteLine(JsonSerializer.Serialize(await RespondAsync(store, verb, Array.ConvertAll(numbers, int.Parse))));
        return true;
    }

    public void Start() => _process = ChildProcess.Start(Command, $"{id}", members, directory, $"{usesHttpPort}", $"{hasSecret}");

    public Task FillAsync(int keys, int valueBytes) => QueryAsync($"fill {keys} {valueBytes}");

    /// <summary>Puts random keys, each caller one at a time.</summary>
    public async Task<(double P50, double P99, double PerSecond)> PutAsync(int keys, int valueBytes, int callers, int seconds)
    {
        double[] figures = await QueryAsync($"put {keys} {valueBytes} {callers} {seconds}");
        return (figures[0], figures[1], figures[2]);
    }

    /// <summary>Kills another member, and starts it again. Returns the milliseconds from the kill until a put succeeded on this one.</summary>
    public async Task<double> KillAsync(StoreProcess victim)
    {
        double millis = (await QueryAsync($"kill {victim._process.Id}"))[0];
        victim.Dispose();
        victim.Start();
        return millis;
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private static async Task<KeyValueStore> HostAsync(NodeId id, string members, string directory, EndPoint address)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.AddRaftKv(options => (options.NodeId, options.Members, options.DataDirectory, options.SharedSecret) =
            (id.Value, members, directory, Secret)).UseHttpPort();
        WebApplication application = builder.Build();
        application.Urls.Add($"http://{address}");
        await application.StartAsync();
        return application.Services.GetRequiredService<KeyValueStore>();
    }

    private static async Task<double[]> RespondAsync(KeyValueStore store, string verb, int[] numbers)
    {
        switch (verb, numbers)
        {
            case ("leader", []):
                while (store.Status.NotReadyReason is not null)
                    await Task.Delay(TimeSpan.FromMilliseconds(10));
                await store.PutAsync("ready", "");
                return [(await store.WaitForLeaderAsync()).Value];
            case ("fill", [var count, var valueBytes]):
                KeySet filled = new(count, valueBytes);
                foreach (int[] some in Enumerable.Range(0, count).Chunk(1000))
                    await Task.WhenAll(some.Select(number => store.PutAsync(KeySet.Key(number).Memory, filled.Value().Memory).AsTask()));
                return [];
            case ("put", [var count, var valueBytes, var callers, var seconds]):
                KeySet keys = new(count, valueBytes);
                Sample sample = await ClosedLoop.RunAsync(callers, seconds, _ => store.PutAsync(keys.AnyKey().Memory, keys.Value().Memory));
                return sample.Failed == 0 ? [sample.Millis(0.5), sample.Millis(0.99), sample.PerSecond] : throw new IOException("Puts have failed.");
            case ("kill", [var process]):
                using (Process victim = Process.GetProcessById(process))
                {
                    long start = Stopwatch.GetTimestamp();
                    victim.Kill();
                    await store.PutAsync("failover", "");
                    return [Stopwatch.GetElapsedTime(start).TotalMilliseconds];
                }
            default:
                throw new UnreachableException();
        }
    }

    private async Task<double[]> QueryAsync(string line)
    {
        await _process.StandardInput.WriteLineAsync(line);
        string response = await _process.StandardOutput.ReadLineAsync() ?? throw new IOException($"Member {id} has ended.");
        return JsonSerializer.Deserialize<double[]>(response)!;
    }
}
