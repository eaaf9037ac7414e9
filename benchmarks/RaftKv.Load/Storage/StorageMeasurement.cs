using RaftKv.Load.Storage.Peers;

namespace RaftKv.Load.Storage;

/// <summary>The log and the store by themselves, with a million keys unless the command line says otherwise.</summary>
internal abstract class StorageMeasurement(string name, Action<StorageMeasurement.Run> measure) : IMeasurement
{
    private const int KeysToWarmUp = 200_000;

    public string Name => name;

    public Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Run run = new(options, directory, options.Keys ?? 1_000_000, []);
        measure(run);
        return Task.FromResult<IReadOnlyList<Figure>>(run.Figures);
    }

    // A first round, whose figures nobody reads, has the code compiled as in a process that has run for a while.
    private static void Compare(Run run, Action<StoreBenchmark> measure)
    {
        IReadOnlyList<PeerKind> kinds = PeerKind.Available(run.Options.Stores);
        PeerKind[] own = [.. kinds.Where(kind => kind.Name is PeerKind.Tree or PeerKind.Mvcc)];
        measure(new StoreBenchmark(run.Root, Math.Min(run.Keys, KeysToWarmUp), own, []));
        measure(new StoreBenchmark(run.Root, run.Keys, kinds, run.Figures));
    }

    internal sealed record Run(LoadOptions Options, string Root, int Keys, List<Figure> Figures);

    private sealed class Log() : StorageMeasurement("wal", run => new WalBenchmark(run.Root, run.Figures).Run());

    private sealed class AscendingKeys() : StorageMeasurement("ascending", run => Compare(run, stores => stores.RunAscending()));

    private sealed class RandomKeys() : StorageMeasurement("random", run => Compare(run, stores => stores.RunRandom()));

    private sealed class Local() : StorageMeasurement("local", run =>
    {
        new LocalStoreBenchmark(run.Root, 50_000, PeerKind.Available(["mvcc"]), []).Run();
        new LocalStoreBenchmark(run.Root, run.Options.Keys ?? 400_000, PeerKind.Available(run.Options.Stores), run.Figures).Run();
    });

    private sealed class Overwriting() : StorageMeasurement("overwriting", run =>
    {
        new OverwritingBenchmark(run.Root, run.Keys / 10, run.Keys, run.Figures).Run(bytesMax: 1024);
        new OverwritingBenchmark(run.Root, run.Keys, run.Keys, run.Figures).Run(bytesMax: 2048);
        new OverwritingBenchmark(run.Root, 10 * run.Keys, 5 * run.Keys, run.Figures).Run(bytesMax: 2048);
    });

    private sealed class Deletion() : StorageMeasurement("deletion", run =>
    {
        new DeletionBenchmark(run.Root, run.Keys / 4, run.Figures).Run(valueBytes: 32);
        new DeletionBenchmark(run.Root, run.Keys / 4, run.Figures).Run(Workload.ValueBytes);
    });

    private sealed class Endurance() : StorageMeasurement(
        "endurance", run => new EnduranceBenchmark(run.Root, run.Keys / 10, Math.Max(2, run.Options.Minutes ?? 10), run.Figures).Run());

    private sealed class Opening() : StorageMeasurement("opening", run =>
    {
        new OpeningBenchmark(run.Root, []).Run(20_000);
        new OpeningBenchmark(run.Root, run.Figures).Run(run.Keys);
        new OpeningBenchmark(run.Root, run.Figures).Run(10 * run.Keys);
    });

    private sealed class Compaction() : StorageMeasurement("compaction", run => new CompactionBenchmark(run.Root, run.Keys, run.Figures).Run());

    private sealed class Memory() : StorageMeasurement("memory", run => new MemoryBenchmark(run.Root, run.Keys, run.Figures).Run());
}
