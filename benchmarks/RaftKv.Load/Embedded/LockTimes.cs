using System.Diagnostics;
using RaftKv.Coordination;

namespace RaftKv.Load.Embedded;

/// <summary>Locks of three stores: each client takes and releases one of its own, and a thousand wait for the same one.</summary>
internal sealed class LockTimes : IMeasurement
{
    private const int Clients = 100;
    private const int Few = 100;
    private const int Many = 1000;

    private static readonly TimeSpan TimeToCome = TimeSpan.FromSeconds(5);

    public string Name => "locks";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Directory.CreateDirectory(directory);
        List<Figure> figures = [];
        await using StoreCluster cluster = await StoreCluster.StartAsync(Path.Combine(directory, "raftkv"));
        KeyValueStore store = cluster.Leader;
        byte[] value = new byte[options.Size];
        Sample puts = await ClosedLoop.RunAsync(1, options.Seconds, _ => store.PutAsync(value.AsMemory(0, 8), value));
        Sample alone = await ClosedLoop.RunAsync(1, options.Seconds, number => TakeAsync(store, $"own{number}"));
        Sample together = await ClosedLoop.RunAsync(Clients, options.Seconds, number => TakeAsync(store, $"own{number}"));
        figures.Add(new Figure("a put, 1 client: p50", Figure.Text(puts.Millis(0.5), "ms")));
        figures.Add(Figure.Below("a lock taken and released, 1 client: p50", alone.Millis(0.5), 2 * puts.Millis(0.5), "ms"));
        figures.Add(new Figure("locks taken and released, 1 client", Figure.Text(alone.PerSecond, "/s")));
        figures.Add(new Figure($"locks taken and released, {Clients} clients", Figure.Text(together.PerSecond, "/s")));
        double few = await HandOverAsync(Few, (_, hold) => TakeAsync(store, "few", hold).AsTask());
        double all = await HandOverAsync(Many, (_, hold) => TakeAsync(store, "one", hold).AsTask());
        figures.Add(new Figure($"{Few} wait for one lock: from one to the next", Figure.Text(few, "ms")));
        figures.Add(Figure.Below($"{Many:N0} wait for one lock: from one to the next", all, 2 * few, "ms"));
        return figures;
    }

    private static async ValueTask<bool> TakeAsync(KeyValueStore store, string name, Func<Task>? hold = null)
    {
        await using LockHandle held = await store.Locks.AcquireAsync(name, new LockOptions { WaitTimeout = Timeout.InfiniteTimeSpan });
        if (hold is not null)
            await hold();
        return held.IsHeld;
    }

    // One holds the lock until the others have had time to come. Then it counts how long it takes from one to the next.
    public static async Task<double> HandOverAsync(int waiters, Func<int, Func<Task>, Task> take)
    {
        TaskCompletionSource isHeld = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task first = take(0, () =>
        {
            isHeld.SetResult();
            return release.Task;
        });
        await isHeld.Task;
        int served = 0;
        Task others = Task.WhenAll(Enumerable.Range(1, waiters).Select(number => take(number, () =>
        {
            served++;
            return Task.CompletedTask;
        })));
        await Task.Delay(TimeToCome);
        long start = Stopwatch.GetTimestamp();
        release.SetResult();
        await Task.WhenAll(first, others);
        double millis = Stopwatch.GetElapsedTime(start).TotalMilliseconds;
        return served == waiters
            ? millis / waiters
            : throw new InvalidOperationException($"{served} of {waiters} held the lock one after the other.");
    }
}
