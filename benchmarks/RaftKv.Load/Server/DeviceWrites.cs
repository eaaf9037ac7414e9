using System.Globalization;
using Etcdserverpb;

namespace RaftKv.Load.Server;

/// <summary>
/// What Linux's block device is given to write for a put over an existing key, with one member that keeps 100,000 revisions. Nothing else should
/// write to that disk meanwhile.
/// </summary>
internal sealed class DeviceWrites : ServerComparison
{
    private const int UnderWay = 100;
    private const int SectorBytes = 512;

    public override string Name => "writes";

    protected override ClusterSetup Setup => new() { Members = 1 };

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        KeySet keys = new(options.Keys ?? 100_000, options.Size);
        string counters = $"/sys/dev/block/{ChildProcess.Output("stat", "--format=%Hd:%Ld", cluster.Directory).Trim()}/stat";
        if (!File.Exists(counters))
            throw new FileNotFoundException($"{cluster.Directory} is not on a block device: name a folder that is with --directory.");
        using ApiConnection connection = cluster.Connect();
        // Until the history has its length.
        await PutAsync(connection, keys, Enumerable.Range(0, keys.Count).Shuffle().Concat(AtRandom(3 * keys.Count)));
        long before = Written();
        await PutAsync(connection, keys, AtRandom(5 * keys.Count));
        readings.Add($"written for a put over one of {keys.Count:N0} keys", (Written() - before) / (5d * keys.Count), "B", Target.AtMost(1024));

        IEnumerable<int> AtRandom(int count) => Enumerable.Range(0, count).Select(_ => Random.Shared.Next(keys.Count));

        long Written()
        {
            ChildProcess.Output("sync");
            string sectors = File.ReadAllText(counters).Split(' ', StringSplitOptions.RemoveEmptyEntries)[6];
            return long.Parse(sectors, CultureInfo.InvariantCulture) * SectorBytes;
        }
    }

    // As many revisions are kept as there are keys, and a fifth of them is compacted at a time.
    private static async Task PutAsync(ApiConnection connection, KeySet keys, IEnumerable<int> numbers)
    {
        foreach (int[] stretch in numbers.Chunk(Math.Max(1, keys.Count / 5)))
        {
            foreach (int[] some in stretch.Chunk(UnderWay))
                await Task.WhenAll(some.Select(number => connection.PutAsync(KeySet.Key(number), keys.Value())));
            if (await connection.RevisionAsync() - keys.Count is > 0 and var oldest)
                await connection.Kv.CompactAsync(new CompactionRequest { Revision = oldest });
        }
    }
}
