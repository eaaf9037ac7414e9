namespace RaftKv.Load.Embedded;

/// <summary>Puts to three stores while their members compare their states, beside the same while they do not.</summary>
internal sealed class AttestedPuts : IMeasurement
{
    private const int Clients = 100;
    private const int Keys = 100_000;

    // Once without before, for what runs first is slower.
    private static readonly (string What, TimeSpan Interval)[] Conditions =
    [
        ("warming up", TimeSpan.Zero),
        ("states not compared", TimeSpan.Zero),
        ("a slice compared every 5 s, the default", TimeSpan.FromSeconds(5)),
        ("a slice compared every 100 ms", TimeSpan.FromMilliseconds(100)),
        ("states not compared, again", TimeSpan.Zero),
    ];

    public string Name => "attested-puts";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        List<Figure> figures = [];
        for (int i = 0; i < Conditions.Length; i++)
        {
            (string what, TimeSpan interval) = Conditions[i];
            Sample sample = await MeasureAsync(options, Path.Combine(directory, $"{i}"), interval);
            figures.Add(new Figure($"puts of {options.Size} bytes, {Clients} clients, {what}", Figure.Text(sample.PerSecond, "/s")));
            figures.Add(new Figure($"{what}: p99", Figure.Text(sample.Millis(0.99), "ms")));
        }
        return figures;
    }

    private static async Task<Sample> MeasureAsync(LoadOptions options, string directory, TimeSpan interval)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory, interval);
        KeyValueStore store = cluster.Leader;
        byte[] value = new byte[options.Size];
        foreach (int[] some in Enumerable.Range(0, Keys).Chunk(1000))
            await Task.WhenAll(some.Select(number => store.PutAsync(Key(number), value).AsTask()));
        int next = 0;
        return await ClosedLoop.RunAsync(
            Clients, options.Seconds, _ => store.PutAsync(Key(Interlocked.Increment(ref next) * 7919 % Keys), value));
    }

    private static byte[] Key(int number) => BitConverter.GetBytes((long)number);
}
