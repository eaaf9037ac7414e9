using System.Globalization;
using dotnet_etcd;
using Grpc.Core;
using RaftKv.Client;

namespace RaftKv.Load.Client;

/// <summary>Puts and reads of many callers, each with a key of its own, through RaftKvClient and through dotnet-etcd in turns.</summary>
internal sealed class ClientSpeed : IMeasurement
{
    public string Name => "client";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int[] loads = options.ClientsOr(100);
        string value = new('x', options.Size);
        string[] keys = [.. Enumerable.Range(0, loads.Max()).Select(caller => string.Create(CultureInfo.InvariantCulture, $"speed/{caller}"))];
        using ServerCluster server = await ServerCluster.StartAsync(options.Server, directory, new ClusterSetup { Members = 1 });
        await using RaftKvClient own = new(new RaftKvClientOptions { EndPoints = server.Leader.Address, RequestTimeout = TimeSpan.FromMinutes(1) });
        using EtcdClient other = new(server.Leader.Address, configureChannelOptions: channel => channel.Credentials = ChannelCredentials.Insecure);
        await Task.WhenAll(keys.Select(key => own.PutAsync(key, value).AsTask()));

        Readings ours = new("RaftKvClient"), theirs = new("dotnet-etcd");
        foreach (int callers in loads)
        {
            await CompareAsync(
                "puts", callers, 4,
                async caller => (await own.PutAsync(keys[caller], value)).Revision,
                async caller => (await other.PutAsync(keys[caller], value)).Header.Revision);
        }
        await CompareAsync(
            "reads", loads[0], 2,
            async caller => (await own.GetAsync(keys[caller]))!.Value.Length,
            async caller => (await other.GetAsync(keys[caller])).Kvs[0].Value.Length);
        return ours.Beside(theirs);

        async Task CompareAsync<T>(string kind, int callers, double times, Func<int, ValueTask<T>> byOwn, Func<int, ValueTask<T>> byOther)
        {
            string what = $"{kind}, {callers:N0} callers";
            for (int run = 0; run < options.Runs; run++)
            {
                foreach ((Readings readings, Func<int, ValueTask<T>> request) in new[] { (ours, byOwn), (theirs, byOther) })
                {
                    Sample sample = await ClosedLoop.RunAsync(callers, options.Seconds, request, isWarm: run > 0 || callers != loads[0]);
                    readings.Add(what, sample.PerSecond, "/s", Target.RatioAtLeast(times));
                    readings.Add($"{what}: allocated each", sample.BytesEach, "B", Target.RatioAtMost(0.5));
                    readings.Add($"{what}: the client's CPU time each", sample.Cores * 1e6 / sample.PerSecond, "µs");
                }
            }
        }
    }
}
