using System.Diagnostics;
using System.Reflection;
using System.Text;
using RaftKv.Released;

namespace RaftKv.Load.Embedded;

/// <summary>Puts, point reads and ranges of one embedded member, with today's libraries and with those of a release, in turns.</summary>
/// <remarks>An uncached store has a page cache of a tenth of its data. Its file is still in the system's cache.</remarks>
internal static class StoreAgainstRelease
{
    private const int DataBytes = 20_000_000;
    private const int DistinctValues = 1000;
    private const int Writers = 100;
    private const int RangeKeys = 100;
    private const int WarmUps = 3;

    private static readonly TimeSpan Duration = TimeSpan.FromMilliseconds(250);
    private static readonly int[] Sizes = [256, 1024, 4096];
    private static readonly string[] Operations = ["point reads", $"ranges of {RangeKeys} keys", "puts"];

    public static byte[] Value(Random random, int size, bool isJson)
    {
        if (isJson)
            return JsonOrders.Next(random, size);
        byte[] value = new byte[size];
        random.NextBytes(value);
        return value;
    }

    public static async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Type type = typeof(StoreAgainstRelease);
        string configuration = type.Assembly.GetCustomAttribute<AssemblyConfigurationAttribute>()!.Configuration;
        LibraryContext release = new(Path.Combine(options.Release!, "src", "RaftKv", "bin", configuration, "net10.0"));
        string folder = Path.Combine(directory, "speed");
        (Readings Readings, Func<byte[][], bool, Task<double[]>> Measure)[] sides =
        [
            (new Readings("this build"), (values, isCached) => MeasureAsync(folder, values, isCached)),
            (new Readings("release"), (values, isCached) => release.Call<Task<double[]>>(type, nameof(MeasureAsync), folder, values, isCached)),
        ];
        for (int run = 0; run < WarmUps * sides.Length; run++)
            await sides[run % sides.Length].Measure(Values(Sizes[1], isJson: true), run < sides.Length);
        bool[] both = [false, true];
        foreach ((int size, bool isJson, bool isCached, int run) in
            from size in options.SizesOr(Sizes) from isJson in both from isCached in both from run in Enumerable.Range(0, options.Runs)
            select (size, isJson, isCached, run))
        {
            byte[][] values = Values(size, isJson);
            string what = $"{(isJson ? "JSON" : "random")} values of {size:N0} B, {(isCached ? "cached" : "uncached")}";
            foreach ((Readings readings, Func<byte[][], bool, Task<double[]>> measure) in run % 2 == 0 ? sides : Enumerable.Reverse(sides))
            {
                foreach ((string operation, double rate) in Operations.Zip(await measure(values, isCached)))
                    readings.Add($"{operation}, {what}", rate, "/s", Target.RatioAtLeast(0.85));
            }
        }
        return sides[0].Readings.Beside(sides[1].Readings);
    }

    /// <summary>Returns the rate of each operation. Runs with the libraries that this copy was loaded with.</summary>
    public static async Task<double[]> MeasureAsync(string directory, byte[][] values, bool isCached)
    {
        byte[][] keys = [.. Enumerable.Range(0, DataBytes / values[0].Length).Select(number => Encoding.ASCII.GetBytes($"/load/{number:D10}"))];
        double[] rates;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = directory, CacheBytes = isCached ? 256 << 20 : DataBytes / 10 }))
        {
            foreach (int[] some in Enumerable.Range(0, keys.Length).Chunk(10 * Writers))
                await Task.WhenAll(some.Select(number => store.PutAsync(keys[number], values[number % values.Length]).AsTask()));
            rates =
            [
                await RateAsync(1, () => store.GetAsync(keys[Random.Shared.Next(keys.Length)])),
                await RateAsync(1, () => Range(store, keys, Random.Shared.Next(keys.Length - RangeKeys))),
                await RateAsync(Writers, () => store.PutAsync(keys[Random.Shared.Next(keys.Length)], values[Random.Shared.Next(values.Length)])),
            ];
        }
        Directory.Delete(directory, recursive: true);
        return rates;
    }

    private static ValueTask<RangeResult> Range(KeyValueStore store, byte[][] keys, int first) =>
        store.RangeAsync(KeyRange.Between(keys[first], keys[first + RangeKeys]));

    private static byte[][] Values(int size, bool isJson)
    {
        Random random = new(size);
        return [.. Enumerable.Range(0, DistinctValues).Select(_ => Value(random, size, isJson))];
    }

    private static async Task<double> RateAsync<T>(int clients, Func<ValueTask<T>> request)
    {
        long start = Stopwatch.GetTimestamp();
        long[] counts = await Task.WhenAll(Enumerable.Range(0, clients).Select(_ => Task.Run(async () =>
        {
            long count = 0;
            for (; Stopwatch.GetElapsedTime(start) < Duration; count++)
                await request();
            return count;
        })));
        return counts.Sum() / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }
}
