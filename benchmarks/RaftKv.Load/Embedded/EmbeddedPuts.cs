using RaftKv.Node;

namespace RaftKv.Load.Embedded;

/// <summary>
/// Three stores in this process: puts and linearizable gets of keys at random, called on the leader. Beside the puts stand proposals of as many
/// bytes to members that only count them.
/// </summary>
internal sealed class EmbeddedPuts : IMeasurement
{
    public string Name => "embedded";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings own = new("store"), raw = new("raw proposals");
        byte[][] keys = [.. Enumerable.Range(0, options.Keys ?? 100_000).Select(number => KeySet.Key(number).ToByteArray())];
        byte[] value = new byte[options.Size];
        Random.Shared.NextBytes(value);
        int[] loads = options.ClientsOr(1000);
        await using (StoreCluster cluster = await StoreCluster.StartAsync(Path.Combine(directory, "stores")))
        {
            KeyValueStore store = cluster.Leader;
            foreach (byte[][] some in keys.Chunk(1000))
                await Task.WhenAll(some.Select(key => store.PutAsync(key, value).AsTask()));
            await MeasureAsync(own, "puts", Target.RatioAtLeast(1 / 3d), _ => store.PutAsync(keys[Random.Shared.Next(keys.Length)], value));
            await MeasureAsync(own, "reads", null, _ => store.GetAsync(keys[Random.Shared.Next(keys.Length)]));
        }
        await using LoadCluster nodes = await LoadCluster.StartAsync(3, Path.Combine(directory, "nodes"));
        RaftNode leader = nodes.Leader;
        await MeasureAsync(raw, "puts", null, _ => leader.ProposeAsync(value));
        return [.. own.Beside(raw), .. raw.Beside().Select(figure => figure with { What = figure.What.Replace("puts", raw.Name, default) })];

        async Task MeasureAsync<T>(Readings readings, string kind, Target? target, Func<int, ValueTask<T>> request)
        {
            foreach (int callers in loads)
            {
                for (int run = 0; run < options.Runs; run++)
                {
                    Sample sample = await ClosedLoop.RunAsync(callers, options.Seconds, request, isWarm: run > 0);
                    readings.Add($"embedded {kind}, {callers:N0} callers", sample.PerSecond, "/s", target);
                }
            }
        }
    }
}
