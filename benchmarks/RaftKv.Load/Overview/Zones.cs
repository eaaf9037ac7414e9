using System.Diagnostics;
using System.Net;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overview;

/// <summary>
/// Embedded members, the two servers, PostgreSQL and RedLock, each with a member and a caller in three zones. Every link between zones has the same
/// delay, and a link within a zone has none. Only one system runs at a time.
/// </summary>
internal sealed class Zones : IMeasurement
{
    private const string Embedded = "embedded";

    // How many times as fast as a peer one caller on a follower has to be.
    private static readonly (string Row, string System, string Peer, double Speedup)[] Targets =
    [
        (ZoneRun.Put, Embedded, ServerProgram.EtcdName, 1.8),
        (ZoneRun.Put, ServerProgram.RaftKvName, ServerProgram.EtcdName, 1.8),
        (ZoneRun.Put, Embedded, Deployment.Postgres, 1.8),
        (ZoneRun.Lock, Embedded, Deployment.RedLock, 0.9),
        (ZoneRun.Drain, Embedded, MemberCosts.Release, 1.8),
    ];

    public static string[] RowNames => [ZoneRun.Put, ZoneRun.Read, ZoneRun.Lock, ZoneRun.Drain];

    public string Name => "zones";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string[] rows = options.Rows ?? RowNames;
        if (rows.Except(RowNames).FirstOrDefault() is { } unknown)
            throw new ArgumentException($"--rows takes some of {string.Join(',', RowNames)}, not '{unknown}'.");
        Console.WriteLine($"zones: {options.Runs} runs of {options.SecondsOr(1)} s.");
        List<Readings> systems = [];
        await MeasureAsync(RowNames, (run, links) => MeasureEmbeddedAsync(run, links, directory, Embedded, AppContext.BaseDirectory));
        foreach (ServerProgram program in options.Servers)
            await MeasureAsync([ZoneRun.Put, ZoneRun.Read], (run, links) => MeasureServerAsync(run, links, directory, program));
        if (options.Only is null)
        {
            await MeasureAsync([ZoneRun.Put, ZoneRun.Drain], (run, links) => MeasurePostgresAsync(run, links, directory));
            await MeasureAsync([ZoneRun.Lock], (run, links) => MeasureRedLockAsync(run, links, directory));
        }
        if (options.ReleaseLibraries is { } libraries)
        {
            await MeasureAsync(
                [ZoneRun.Put, ZoneRun.Lock, ZoneRun.Drain],
                (run, links) => MeasureEmbeddedAsync(run, links, directory, MemberCosts.Release, libraries));
        }
        return [.. systems[0].Beside([.. systems.Skip(1)]), .. CompareSpeeds(systems)];

        async Task MeasureAsync(string[] supportedRows, Func<ZoneRun, DelayedLinks, Task<Readings>> measure)
        {
            if (supportedRows.Intersect(rows).ToArray() is not [_, ..] measuredRows)
                return;
            long start = Stopwatch.GetTimestamp();
            using DelayedLinks links = new(TimeSpan.FromMilliseconds(ZoneRun.RoundTripMillis));
            systems.Add(await measure(new ZoneRun(options, measuredRows), links));
            // Prints the figures early, so that an interrupted run is not lost.
            Console.WriteLine($"{systems[^1].Name}: done after {Stopwatch.GetElapsedTime(start).TotalSeconds:0} s");
            foreach (Figure figure in systems[^1].AsPeer())
                Console.WriteLine(figure.Line());
        }
    }

    private static async Task<Readings> MeasureEmbeddedAsync(ZoneRun run, DelayedLinks links, string directory, string name, string libraries)
    {
        string peers = Loopback.FreePeers(Deployment.Processes);
        using Deployment members = new(name)
        {
            Libraries = libraries,
            Settings = [RaftKvBackend.MembersSetting(peers, links), $"--RaftKv:SharedSecret={StoreProcess.Secret}"],
        };
        await members.StartAsync(peers, Path.Combine(directory, name));
        await run.MeasureAsync(members);
        return members.Readings;
    }

    private static async Task<Readings> MeasureServerAsync(ZoneRun run, DelayedLinks links, string directory, ServerProgram program)
    {
        using ServerCluster cluster =
            await ServerCluster.StartAsync(program, Path.Combine(directory, program.Name), new() { Links = links, HasPeerTls = true });
        Readings readings = new(program.Name);
        await run.MeasureAsync(cluster, readings);
        return readings;
    }

    private static async Task<Readings> MeasurePostgresAsync(ZoneRun run, DelayedLinks links, string directory)
    {
        using PostgresCluster servers = new(Path.Combine(directory, "postgres"), flushes: null, links);
        Console.WriteLine(servers.Version);
        await servers.StartAsync();
        using Deployment clients = new(Deployment.Postgres);
        await clients.StartAsync(zone => zone == 0 ? servers.ConnectionString : servers.RemoteConnectionString, directory);
        await run.MeasureAsync(clients);
        return clients.Readings;
    }

    private static async Task<Readings> MeasureRedLockAsync(ZoneRun run, DelayedLinks links, string directory)
    {
        Console.Write(ChildProcess.Output("redis-server", "--version"));
        using ServerProcess first = StartServer(0), second = StartServer(1), third = StartServer(2);
        string[] local = [first.Address, second.Address, third.Address];
        string[] remote = [.. local.Select(address => $"{links.RelayTo(IPEndPoint.Parse(address).Port)}")];
        using Deployment clients = new(Deployment.RedLock);
        await clients.StartAsync(zone => string.Join(',', local.Select((address, server) => server == zone ? address : remote[server])), directory);
        await run.MeasureAsync(clients);
        return clients.Readings;

        ServerProcess StartServer(int zone) => RedLockBackend.StartServer(Path.Combine(directory, $"redis{zone}"));
    }

    private static IEnumerable<Figure> CompareSpeeds(List<Readings> systems)
    {
        foreach ((string row, string system, string peer, double speedup) in Targets)
        {
            if (MedianOf(system, row) is not { } own || MedianOf(peer, row) is not { } other)
                continue;
            // A drain's figure is a rate, and the others are latencies.
            double ratio = row == ZoneRun.Drain ? own / other : other / own;
            yield return Figure.AtLeast($"{row} on a follower: speed of {system} relative to {peer}", ratio, speedup, "x");
        }

        double? MedianOf(string system, string row) =>
            systems.Find(readings => readings.Name == system)?.Beside().FirstOrDefault(figure => figure.What == ZoneRun.OnFollower(row))?.Value;
    }
}
