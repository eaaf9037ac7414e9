using System.Text.Json.Serialization;
using RaftKv.Released;

namespace RaftKv.Load.Embedded;

/// <summary>Typed puts, gets and updates of one embedded member, with today's libraries and with those of a release, in turns.</summary>
/// <remarks>The values are the worst case for the checks among ordinary types: many small records.</remarks>
internal sealed partial class TypedValuesAgainstRelease : IMeasurement
{
    private const int Keys = 64;
    private const int Writers = 16;
    private const int LineBytes = 48;
    private const int Turns = 20;

    private static readonly string[] Operations = ["gets", "puts", "updates"];

    public string Name => "typed-release";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return [Figure.Failure(Name, "it needs a built clone of a release: name it with --release")];
        LibraryContext release = new(ReleaseClone.LibrariesOf(clone, "RaftKv"));
        Readings[] readings = [new("this build"), new("release")];
        await CompareAsync(size: 1000);
        foreach (int size in options.SizesOr([100, 100_000]).SelectMany(size => Enumerable.Repeat(size, options.Runs)))
        {
            foreach ((Readings side, double[] rates) in readings.Zip(await CompareAsync(size)))
            {
                foreach ((string operation, double rate) in Operations.Zip(rates))
                    side.Add($"typed {operation} of {size:N0} B", rate, "/s", Target.RatioAtLeast(0.95));
            }
        }
        return readings[0].Beside(readings[1]);

        async Task<double[][]> CompareAsync(int size)
        {
            string folder = Path.Combine(directory, "typed");
            double[][] rates = await StoreAgainstRelease.MeasureInTurnsAsync(
                Turns, await OpenAsync(Path.Combine(folder, "today"), size),
                await release.Call<Task<(IAsyncDisposable, Func<Task<double>>[])>>(
                    GetType(), nameof(OpenAsync), Path.Combine(folder, "release"), size));
            Directory.Delete(folder, recursive: true);
            return rates;
        }
    }

    /// <inheritdoc cref="StoreAgainstRelease.OpenAsync"/>
    public static async Task<(IAsyncDisposable Store, Func<Task<double>>[] Rates)> OpenAsync(string directory, int size)
    {
        Order order = OrderOf(size);
        string[] keys = [.. Enumerable.Range(0, Keys).Select(number => $"orders/{number:D4}")];
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = directory });
        foreach (string key in keys)
            await store.PutAsync(key, order, OrderJson.Default.Order);
        int calls = 0;
        return (store,
        [
            () => StoreAgainstRelease.RateAsync(1, () => store.GetAsync(NextKey(), OrderJson.Default.Order)),
            () => StoreAgainstRelease.RateAsync(Writers, () => store.PutAsync(NextKey(), order, OrderJson.Default.Order)),
            () => StoreAgainstRelease.RateAsync(
                Writers, () => store.UpdateAsync(NextKey(), OrderJson.Default.Order, static old => old! with { Version = old.Version + 1 })),
        ]);

        string NextKey() => keys[Interlocked.Increment(ref calls) % Keys];
    }

    public static Order OrderOf(int size) => new(
        "customer-000001", 1, [.. Enumerable.Range(0, Math.Max(1, (size / LineBytes) - 1)).Select(line => new Line($"sku-{line:D8}", 2, 1999))]);

    internal sealed record Line(string Sku, int Count, long Cents);

    internal sealed record Order(string Customer, long Version, List<Line> Lines);

    [JsonSerializable(typeof(Order))]
    internal sealed partial class OrderJson : JsonSerializerContext;
}
