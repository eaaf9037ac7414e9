using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;

namespace RaftKv.Load.Server;

/// <summary>Ten readers list 5 MB over and over. Beside them a key is put 50 times a second, and a watch tells how late it hears of that.</summary>
internal sealed class Lists : ServerComparison
{
    private const int Readers = 10;
    private const int ValueBytes = 4000;
    private const int PutsPerSecond = 50;
    private const string What = "ten readers listing 5 MB";

    public override string Name => "lists";

    protected override bool Alternates => true;

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        KeySet keys = new(1250, ValueBytes);
        ByteString watched = ByteString.CopyFromUtf8("watched");
        using ApiConnection writer = cluster.Connect();
        using PrefixWatch watch = new(cluster.Connect());
        await keys.FillAsync(writer);
        (long puts, double worst) = (0, 0);
        await watch.StartAsync(
            new WatchCreateRequest { Key = watched },
            change => worst = Math.Max(worst, Stopwatch.GetElapsedTime(BitConverter.ToInt64(change.Kv.Value.Span)).TotalMilliseconds));
        await RunAsync(options.WarmUpSeconds);
        worst = 0;
        readings.Add(What, await RunAsync(options.Seconds) / 1e6, "MB/s", Target.RatioAtLeast(1.5));
        readings.Add($"{What}: worst delay of a watch", worst, "ms", Target.RatioAtMost(1));

        async Task<double> RunAsync(int seconds)
        {
            long start = Stopwatch.GetTimestamp();
            Task<Sample> putting = OpenLoop.RunAsync(
                PutsPerSecond, seconds, _ => writer.PutAsync(watched, ByteString.CopyFrom(BitConverter.GetBytes(Stopwatch.GetTimestamp()))));
            long[] bytes = await Task.WhenAll(Enumerable.Range(0, Readers).Select(_ => ListAsync(cluster, keys, putting)));
            double perSecond = bytes.Sum() / Stopwatch.GetElapsedTime(start).TotalSeconds;
            await watch.WaitForAsync(puts += (await putting).Count);
            return perSecond;
        }
    }

    private static async Task<long> ListAsync(ServerCluster cluster, KeySet keys, Task until)
    {
        using ApiConnection connection = cluster.Connect();
        long all = 0;
        while (!until.IsCompleted)
        {
            long bytes = await connection.CallUnreadAsync("etcdserverpb.KV/Range", new RangeRequest { Key = KeySet.First, RangeEnd = KeySet.End });
            all += bytes > keys.Count * ValueBytes ? bytes : throw new InvalidOperationException($"A list had only {bytes} bytes.");
        }
        return all;
    }
}
