using RaftKv.Objects;
using RaftKv.Released;
using static RaftKv.Load.Embedded.TypedCommands;

namespace RaftKv.Load.Embedded;

/// <summary>The command rate of a replicated object on three members, with today's libraries and with those of a release, in turns.</summary>
internal sealed class ObjectsAgainstRelease : IMeasurement
{
    public string Name => "object-release";

    /// <summary>Runs with whichever libraries this copy of the program was loaded with.</summary>
    public static async Task<double> MeasureAsync(string directory, int callers, int seconds)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        ReplicatedObject<Bank>[] replicas = [.. cluster.Stores.Select(store => store.OpenObject<Bank, BankJson>("bank"))];
        ReplicatedObject<Bank> bank = replicas[cluster.Stores.IndexOf(cluster.Leader)];
        Transfer[] transfers =
            [.. Enumerable.Range(0, callers).Select(caller => new Transfer($"account{caller}", $"account{caller * 7 % 1000}", 25))];
        return (await ClosedLoop.RunAsync(callers, seconds, caller => bank.ExecuteAsync(transfers[caller]))).PerSecond;
    }

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return [Figure.Failure(Name, "--release does not name a built clone of a release")];
        Readings today = new("today"), released = new("the release");
        (Readings Readings, LibraryContext Libraries)[] sides =
        [
            (today, new LibraryContext(AppContext.BaseDirectory)),
            (released, new LibraryContext(ReleaseClone.LibrariesOf(clone, "RaftKv"))),
        ];
        foreach (int callers in options.ClientsOr(1000, 100, 1))
        {
            // Release dc9170f0 records no outcome for a success. Few callers wait for that second write, and many share it.
            Target target = Target.RatioAtLeast(callers >= 1000 ? 0.85 : 0.45);
            for (int run = 0; run < options.Runs; run++)
            {
                foreach ((Readings readings, LibraryContext libraries) in sides)
                {
                    string folder = Path.Combine(directory, Path.GetRandomFileName());
                    double rate = await libraries.Call<Task<double>>(GetType(), nameof(MeasureAsync), folder, callers, options.Seconds);
                    readings.Add($"commands of an object, callers: {callers:N0}", rate, "/s", target);
                }
            }
        }
        return today.Beside(released);
    }
}
