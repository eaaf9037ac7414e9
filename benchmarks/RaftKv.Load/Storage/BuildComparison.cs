using RaftKv.Released;

namespace RaftKv.Load.Storage;

/// <summary>The libraries of this build and, with <c>--release</c>, those of a release, which take turns in one process.</summary>
internal sealed class BuildComparison(LoadOptions options)
{
    public IReadOnlyList<Build> Builds { get; } = options.ReleaseLibraries is { } folder
        ? [new(new("this build"), new(AppContext.BaseDirectory)), new(new("release"), new(folder))]
        : [new(new("this build"), new(AppContext.BaseDirectory))];

    public IReadOnlyList<Figure> Figures => Builds[0].Readings.Beside([.. Builds.Skip(1).Select(build => build.Readings)]);

    /// <summary>Reverses the order in every other run, so that a drift of the machine's speed favors neither build.</summary>
    public IEnumerable<Build> InTurn(int run) => run % 2 == 0 ? Builds : Builds.Reverse();

    internal sealed record Build(Readings Readings, LibraryContext Library);
}
