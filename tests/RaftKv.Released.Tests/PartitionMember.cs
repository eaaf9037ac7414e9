using System.Net;
using RaftKv.Coordination;

namespace RaftKv.Released.Tests;

/// <summary>Starts replicas of partitions, with the libraries of any release that has them.</summary>
public static class PartitionMember
{
    /// <summary>Starts a replica of a set. The result stops it.</summary>
    /// <param name="store">The member.</param>
    /// <param name="count">The set's count, which is also its name.</param>
    /// <param name="report">Receives a partition's index, and whether its method starts or ends.</param>
    public static Func<Task> StartReplica(KeyValueStore store, int count, Action<int, bool> report)
    {
        CancellationTokenSource stopping = new();
        // No replica is passed over within this time, so a disagreement about the shares would leave a partition without an owner.
        HoldOptions options = new() { TimeToLive = TimeSpan.FromHours(1) };
        Task running = store.Partitions.RunAsync($"{count}", count, async (partition, lost) =>
        {
            report(partition.Index, true);
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            report(partition.Index, false);
        }, options, stopping.Token);
        return async () =>
        {
            await stopping.CancelAsync();
            await running;
        };
    }

    /// <summary>Opens the first member. Returns its <see cref="StartReplica"/>, and a function that closes it.</summary>
    public static async Task<(Func<int, Action<int, bool>, Func<Task>> Start, Func<ValueTask> Close)> OpenAsync(string folder, IPEndPoint[] addresses)
    {
        KeyValueStore store = await QueueReplica.OpenAsync(folder, 0, addresses);
        return ((count, report) => StartReplica(store, count, report), store.DisposeAsync);
    }
}
