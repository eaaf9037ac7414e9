namespace RaftKv.Load.Overview;

/// <summary>
/// Latency, throughput and memory of three processes with an embedded store, of the two servers, and the <see cref="Floor"/>. They take turns, each
/// run with a new cluster. All but the floor have TLS between their members.
/// </summary>
internal sealed class Puts : IMeasurement
{
    private const string Median = "one put at a time: p50";
    private const string Tail = "one put at a time: p99";
    private const string Throughput = "puts, 1,000 in flight";
    private const int Callers = 1000;
    private const int CallersPerConnection = 50;

    public string Name => "puts";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        KeySet keys = new(options.Keys ?? 100_000, options.Size);
        Readings embedded = new("embedded"), floor = new("floor");
        Dictionary<ServerProgram, Readings> servers = options.Servers.ToDictionary(program => program, program => new Readings(program.Name));
        for (int run = 0; run < options.Runs; run++)
        {
            string folder = Path.Combine(directory, $"{run}");
            Sample least = Floor.Run(Path.Combine(folder, floor.Name), options.Size, options.Seconds);
            floor.Add(Median, least.Millis(0.5), "ms");
            floor.Add(Tail, least.Millis(0.99), "ms");
            await MeasureEmbeddedAsync(folder, keys, options, embedded);
            foreach ((ServerProgram program, Readings readings) in servers)
            {
                using ServerCluster cluster =
                    await ServerCluster.StartAsync(program, Path.Combine(folder, program.Name), new() { HasPeerTls = true });
                await MeasureAsync(cluster, keys, options, readings);
            }
            Directory.Delete(folder, recursive: true);
        }
        return embedded.Beside([floor, .. servers.Values]);
    }

    private static string Memory(KeySet keys) => $"memory per member with {keys.Count:N0} keys";

    private static async Task MeasureEmbeddedAsync(string directory, KeySet keys, LoadOptions options, Readings readings)
    {
        StoreProcess[] members = StoreProcess.StartCluster(directory);
        try
        {
            StoreProcess leader = await StoreProcess.LeaderAsync(members);
            await leader.FillAsync(keys.Count, options.Size);
            // The leader's process also generates the load.
            readings.Add(Memory(keys), members.Where(member => member != leader).Average(member => member.ResidentBytes) / (1 << 20), "MiB");
            (double p50, double p99, _) = await leader.PutAsync(keys.Count, options.Size, callers: 1, options.Seconds);
            readings.Add(Median, p50, "ms", Target.RatioAtMost(1.5) with { Peer = "floor" });
            readings.Add(Tail, p99, "ms");
            readings.Add(Throughput, (await leader.PutAsync(keys.Count, options.Size, Callers, options.Seconds)).PerSecond, "/s");
        }
        finally
        {
            Array.ForEach(members, member => member.Dispose());
        }
    }

    private static async Task MeasureAsync(ServerCluster cluster, KeySet keys, LoadOptions options, Readings readings)
    {
        ApiConnection[] connections = [.. Enumerable.Range(0, Callers / CallersPerConnection).Select(_ => cluster.Connect())];
        try
        {
            await keys.FillAsync(connections[0]);
            double resident = cluster.Members.Where(member => member != cluster.Leader).Average(member => member.ResidentBytes);
            readings.Add(Memory(keys), resident / (1 << 20), "MiB");
            await PutAsync(1, options.WarmUpSeconds);
            Sample alone = await PutAsync(1, options.Seconds);
            readings.Add(Median, alone.Millis(0.5), "ms");
            readings.Add(Tail, alone.Millis(0.99), "ms");
            readings.Add(Throughput, (await PutAsync(Callers, options.Seconds)).PerSecond, "/s");
        }
        finally
        {
            Array.ForEach(connections, connection => connection.Dispose());
        }

        Task<Sample> PutAsync(int callers, int seconds) => ClosedLoop.RunAsync(
            callers, seconds,
            caller => new ValueTask<Etcdserverpb.PutResponse>(connections[caller / CallersPerConnection].PutAsync(keys.AnyKey(), keys.Value())),
            isWarm: true);
    }
}
