using System.Diagnostics;
using System.Text;
using RaftKv.Released;

namespace RaftKv.Load.Embedded;

/// <summary>Puts, point reads and ranges of one embedded member, with today's libraries and with those of a release, in turns.</summary>
/// <remarks>
/// An uncached store has a page cache of a tenth of its data. Its file is still in the system's cache. The turns are short, because the speed of a
/// shared machine changes from second to second.
/// </remarks>
internal sealed class StoreAgainstRelease : IMeasurement
{
    private const int DataBytes = 20_000_000;
    private const int DistinctValues = 1000;
    private const int Writers = 100;
    private const int RangeKeys = 100;
    private const int WarmUps = 2;
    private const int Turns = 8;

    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(50);
    private static readonly int[] Sizes = [256, 1024, 4096];
    private static readonly string[] Operations = ["point reads", $"ranges of {RangeKeys} keys", "puts"];

    public string Name => "store-release";

    public static byte[] Value(Random random, int size, bool isJson)
    {
        if (isJson)
            return JsonOrders.Next(random, size);
        byte[] value = new byte[size];
        random.NextBytes(value);
        return value;
    }

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return [Figure.Failure(Name, "it needs a built clone of a release: name it with --release")];
        Type type = typeof(StoreAgainstRelease);
        LibraryContext release = new(ReleaseClone.LibrariesOf(clone, "RaftKv"));
        Readings[] readings = [new("this build"), new("release")];
        for (int run = 0; run < WarmUps; run++)
            await CompareAsync(release, directory, Values(Sizes[1], isJson: true), isCached: run == 0);
        bool[] both = [false, true];
        foreach ((int size, bool isJson, bool isCached) in
            from size in options.SizesOr(Sizes) from isJson in both from isCached in both from run in Enumerable.Range(0, options.Runs)
            select (size, isJson, isCached))
        {
            string what = $"{(isJson ? "JSON" : "random")} values of {size:N0} B, {(isCached ? "cached" : "uncached")}";
            foreach ((Readings side, double[] rates) in readings.Zip(await CompareAsync(release, directory, Values(size, isJson), isCached)))
            {
                foreach ((string operation, double rate) in Operations.Zip(rates))
                    side.Add($"{operation}, {what}", rate, "/s", Target.RatioAtLeast(0.9));
            }
        }
        return readings[0].Beside(readings[1]);
    }

    /// <summary>
    /// Opens and fills a store. Returns it with a function for each operation, which measures its rate for one turn. Runs with the libraries that
    /// this copy was loaded with.
    /// </summary>
    public static async Task<(IAsyncDisposable Store, Func<Task<double>>[] Rates)> OpenAsync(string directory, byte[][] values, bool isCached)
    {
        byte[][] keys = [.. Enumerable.Range(0, DataBytes / values[0].Length).Select(number => Encoding.ASCII.GetBytes($"/load/{number:D10}"))];
        KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = directory, CacheBytes = isCached ? 256 << 20 : DataBytes / 10 });
        foreach (int[] some in Enumerable.Range(0, keys.Length).Chunk(10 * Writers))
            await Task.WhenAll(some.Select(number => store.PutAsync(keys[number], values[number % values.Length]).AsTask()));
        return (store,
        [
            () => RateAsync(1, () => store.GetAsync(keys[Random.Shared.Next(keys.Length)])),
            () => RateAsync(1, () => Range(store, keys, Random.Shared.Next(keys.Length - RangeKeys))),
            () => RateAsync(Writers, () => store.PutAsync(keys[Random.Shared.Next(keys.Length)], values[Random.Shared.Next(values.Length)])),
        ]);
    }

    /// <summary>Returns the rate of each operation for each side, and closes their stores.</summary>
    public static async Task<double[][]> MeasureInTurnsAsync(int turns, params (IAsyncDisposable Store, Func<Task<double>>[] Rates)[] sides)
    {
        double[][] rates = [.. sides.Select(side => new double[side.Rates.Length])];
        await using (sides[0].Store)
        await using (sides[1].Store)
        {
            for (int operation = 0; operation < rates[0].Length; operation++)
            {
                for (int turn = 0; turn < 2 * turns; turn++)
                    rates[turn % 2][operation] += await sides[turn % 2].Rates[operation]() / turns;
            }
        }
        return rates;
    }

    // Returns the rate of each operation, first for this build and then for the release.
    private static async Task<double[][]> CompareAsync(LibraryContext release, string directory, byte[][] values, bool isCached)
    {
        string folder = Path.Combine(directory, "speed");
        double[][] rates = await MeasureInTurnsAsync(
            Turns, await OpenAsync(Path.Combine(folder, "today"), values, isCached),
            await release.Call<Task<(IAsyncDisposable, Func<Task<double>>[])>>(
                typeof(StoreAgainstRelease), nameof(OpenAsync), Path.Combine(folder, "release"), values, isCached));
        Directory.Delete(folder, recursive: true);
        return rates;
    }

    private static ValueTask<RangeResult> Range(KeyValueStore store, byte[][] keys, int first) =>
        store.RangeAsync(KeyRange.Between(keys[first], keys[first + RangeKeys]));

    private static byte[][] Values(int size, bool isJson)
    {
        Random random = new(size);
        return [.. Enumerable.Range(0, DistinctValues).Select(_ => Value(random, size, isJson))];
    }

    public static async Task<double> RateAsync<T>(int clients, Func<ValueTask<T>> request)
    {
        long start = Stopwatch.GetTimestamp();
        long[] counts = await Task.WhenAll(Enumerable.Range(0, clients).Select(_ => Task.Run(async () =>
        {
            long count = 0;
            for (; Stopwatch.GetElapsedTime(start) < Turn; count++)
                await request();
            return count;
        })));
        return counts.Sum() / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }
}
