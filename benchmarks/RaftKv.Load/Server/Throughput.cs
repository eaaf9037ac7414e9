using Etcdserverpb;

namespace RaftKv.Load.Server;

/// <summary>
/// As many puts, and linearizable reads, as the leader answers, of keys at random. The client shares the processors, so the servers' time for a
/// request says more than the rate.
/// </summary>
internal class Throughput : ServerComparison
{
    private const int CallersPerConnection = 50;

    public override string Name => "throughput";

    protected override bool Alternates => true;

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        int[] loads = options.ClientsOr(1000);
        KeySet keys = new(options.Keys ?? 100_000, options.Size);
        ApiConnection[] connections = [.. Enumerable.Range(0, loads.Max() / CallersPerConnection + 1).Select(_ => cluster.Connect())];
        try
        {
            await keys.FillAsync(connections[0]);
            await RunAsync("puts", connection => connection.PutAsync(keys.AnyKey(), keys.Value()));
            await RunAsync("reads", async connection =>
            {
                RangeResponse response = await connection.GetAsync(keys.AnyKey());
                return response.Kvs.Count == 1 ? response : throw new InvalidOperationException("A read did not find its key.");
            });
        }
        finally
        {
            Array.ForEach(connections, connection => connection.Dispose());
        }

        async Task RunAsync<T>(string kind, Func<ApiConnection, Task<T>> request)
        {
            long requests = 0;
            await ClosedLoop.RunAsync(loads.Max(), options.WarmUpSeconds, Call, isWarm: true);
            foreach (int callers in loads)
            {
                string what = $"{kind}, {callers:N0} in flight{(Setup.IsSecured ? ", TLS and users" : "")}";
                (ClusterUsage usage, requests) = (new ClusterUsage(cluster), 0);
                Sample sample = await ClosedLoop.RunAsync(callers, options.Seconds, Call, isWarm: true);
                readings.Add(what, sample.PerSecond, "/s");
                readings.Add($"{what}: CPU time each", usage.Micros() / requests, "µs");
                readings.Add($"{what}: the client's time each", sample.Cores * 1e6 / sample.PerSecond, "µs");
                readings.Add($"{what}: p99", sample.Millis(0.99), "ms");
            }

            ValueTask<T> Call(int caller)
            {
                Interlocked.Increment(ref requests);
                return new ValueTask<T>(request(connections[caller / CallersPerConnection]));
            }
        }
    }
}
