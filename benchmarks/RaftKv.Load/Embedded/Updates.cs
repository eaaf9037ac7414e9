using System.Buffers.Binary;

namespace RaftKv.Load.Embedded;

/// <summary>Puts over existing keys in any order, beside puts of new keys in order.</summary>
internal sealed class Updates : IMeasurement
{
    private const int Keys = 100_000;
    private const double ShareOfNewMin = 0.8;

    private static readonly int[] Loads = [100, 1000];

    public string Name => "updates";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        List<Figure> figures = [];
        foreach (int members in (int[])[1, 3])
        {
            foreach (int clients in Loads)
            {
                // A store of its own, or it would have grown by the new keys of the turns before.
                await using StoreCluster cluster = await StoreCluster.StartAsync(Path.Combine(directory, $"{members}-{clients}"), members: members);
                await LoadAsync(cluster.Leader, options.Size);
                double updated = await RateAsync(cluster.Leader, clients, options, Existing);
                int next = Keys;
                double added = await RateAsync(cluster.Leader, clients, options, () => Interlocked.Increment(ref next));
                string who = members == 1 ? "one member" : "three members";
                string what = $"puts over {Keys:N0} keys, {who}, {clients:N0} clients; new keys in order";
                figures.Add(Figure.Against(what, updated, added, "/s", $"at least {ShareOfNewMin} x", updated >= ShareOfNewMin * added));
            }
        }
        return figures;
    }

    private static async Task LoadAsync(KeyValueStore store, int size)
    {
        byte[] value = new byte[size];
        foreach (int[] some in Enumerable.Range(0, Keys).Chunk(1000))
            await Task.WhenAll(some.Select(number => store.PutAsync(Key(number), value).AsTask()));
    }

    private static async Task<double> RateAsync(KeyValueStore store, int clients, LoadOptions options, Func<int> number)
    {
        byte[] value = new byte[options.Size];
        double rate = 0;
        // The first turn warms up.
        for (int turn = 0; turn < 2; turn++)
            rate = (await ClosedLoop.RunAsync(clients, options.Seconds, _ => store.PutAsync(Key(number()), value))).PerSecond;
        return rate;
    }

    private static int Existing() => Random.Shared.Next(Keys);

    private static byte[] Key(int number)
    {
        byte[] key = new byte[16];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
