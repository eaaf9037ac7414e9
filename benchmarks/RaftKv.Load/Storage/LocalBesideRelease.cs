using RaftKv.Load.Storage.Peers;
using RaftKv.Released;

namespace RaftKv.Load.Storage;

/// <summary>The rows of <see cref="LocalStoreBenchmark"/>, with the storage library of this build and that of a release in turns.</summary>
internal sealed class LocalBesideRelease : IMeasurement
{
    public string Name => "local-release";

    /// <summary>Runs with the library that this copy was loaded with.</summary>
    public static (string What, double Value, string Unit)[] Measure(string directory, int keys)
    {
        List<Figure> figures = [];
        new LocalStoreBenchmark(directory, keys, PeerKind.Available(["mvcc"]), figures).Run();
        return [.. figures.Select(figure => (figure.What, figure.Value!.Value, figure.Unit))];
    }

    public Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return Task.FromResult<IReadOnlyList<Figure>>([Figure.Failure(Name, "--release does not name a built clone of a release")]);
        string folder = ReleaseClone.LibrariesOf(clone, "RaftKv.Storage");
        (Readings Readings, LibraryContext Library)[] sides = [(new("this build"), new(AppContext.BaseDirectory)), (new("release"), new(folder))];
        foreach ((_, LibraryContext library) in sides)
            MeasureWith(library, keys: 50_000);
        for (int run = 0; run < options.Runs; run++)
        {
            foreach ((Readings readings, LibraryContext library) in run % 2 == 0 ? sides : Enumerable.Reverse(sides))
            {
                foreach ((string what, double value, string unit) in MeasureWith(library, options.Keys ?? 400_000))
                    readings.Add(what, value, unit, Target.RatioAtLeast(0.95));
            }
        }
        return Task.FromResult(sides[0].Readings.Beside(sides[1].Readings));

        (string, double, string)[] MeasureWith(LibraryContext library, int keys) =>
            library.Call<(string, double, string)[]>(GetType(), nameof(Measure), directory, keys);
    }
}
