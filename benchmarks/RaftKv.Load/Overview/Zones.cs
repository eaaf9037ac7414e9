using System.Diagnostics;
using Google.Protobuf;

namespace RaftKv.Load.Overview;

/// <summary>The latency of embedded members and of the two servers with a delay between the members. The client has no delay.</summary>
internal sealed class Zones : IMeasurement
{
    private const int RoundTripMillis = 10;
    private const int Calls = 100;
    private const int OtherReaders = 6;
    private const string Key = "key";

    public string Name => "zones";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        using DelayedLinks links = new(TimeSpan.FromMilliseconds(RoundTripMillis));
        string value = new('v', options.Size);
        Readings embedded = new("embedded");
        await using (StoreCluster cluster = await StoreCluster.StartAsync(Path.Combine(directory, embedded.Name), links: links))
        {
            foreach (KeyValueStore store in (KeyValueStore[])[cluster.Leader, cluster.Stores.First(store => store != cluster.Leader)])
            {
                await MeasureAsync(
                    embedded, store == cluster.Leader, async () => await store.PutAsync(Key, value), async () => await store.GetAsync(Key));
            }
        }
        List<Readings> servers = [];
        foreach (ServerProgram program in options.Servers)
        {
            servers.Add(new Readings(program.Name));
            using ServerCluster cluster = await ServerCluster.StartAsync(program, Path.Combine(directory, program.Name), new() { Links = links });
            foreach (ServerProcess member in (ServerProcess[])[cluster.Leader, cluster.Members.First(member => member != cluster.Leader)])
            {
                using ApiConnection api = cluster.Connect(member);
                ByteString key = ByteString.CopyFromUtf8(Key);
                await MeasureAsync(
                    servers[^1], member == cluster.Leader, () => api.PutAsync(key, ByteString.CopyFromUtf8(value)), () => api.GetAsync(key));
            }
        }
        return embedded.Beside([.. servers]);
    }

    private static async Task MeasureAsync(Readings readings, bool isLeader, Func<Task> put, Func<Task> read)
    {
        string where = $"on {(isLeader ? "the leader" : "a follower")}, {RoundTripMillis} ms round trips: p50";
        readings.Add($"put {where}", await MedianMillisAsync(put), "ms");
        readings.Add($"read {where}", await MedianMillisAsync(read), "ms");
        Task<double> busy = MedianMillisAsync(read);
        await Task.WhenAll(Enumerable.Range(0, OtherReaders).Select(async _ =>
        {
            while (!busy.IsCompleted)
            {
                // Without a pause, all readers would fall into step and share one confirmation.
                await Task.Delay(Random.Shared.Next(RoundTripMillis / 2));
                await read();
            }
        }));
        readings.Add($"read beside {OtherReaders} readers {where}", await busy, "ms");
    }

    private static async Task<double> MedianMillisAsync(Func<Task> call)
    {
        double[] millis = new double[Calls];
        for (int i = 0; i < millis.Length; i++)
        {
            long start = Stopwatch.GetTimestamp();
            await call();
            millis[i] = Stopwatch.GetElapsedTime(start).TotalMilliseconds;
        }
        return Timing.Median(millis);
    }
}
