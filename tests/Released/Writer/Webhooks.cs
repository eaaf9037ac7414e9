using System.Text;
using RaftKv.Coordination;

namespace RaftKv.Released;

/// <summary>A queue whose items have groups, and a set of partitions.</summary>
internal static class Webhooks
{
    public const string Queue = "webhooks";
    public const string Partitions = "shards";
    public const int PartitionCount = 4;
    public const int ItemsPerGroup = 4;

    /// <summary>The first item of <c>started</c> is completed, and the first item of <c>held</c> has a holder.</summary>
    public static readonly string[] Groups = ["started", "held", "waiting"];

    public static async Task FillQueueAsync(IKeyValueStore store)
    {
        for (int number = 1; number <= ItemsPerGroup; number++)
        {
            foreach (string group in Groups)
                await store.Queues.EnqueueAsync(Queue, Encoding.UTF8.GetBytes($"{group} {number}"), group: group);
        }
        await store.Queues.EnqueueAsync(Queue, "alone"u8.ToArray());
        await (await store.Queues.TakeAsync(Queue, Reminders.NoWait))!.CompleteAsync();
        _ = await store.Queues.TakeAsync(Queue, Reminders.NoWait);
    }

    /// <summary>Owns all partitions until the token is canceled.</summary>
    public static Task RunPartitionsAsync(IKeyValueStore store, Action<PartitionOwnership> started, CancellationToken stopping) =>
        store.Partitions.RunAsync(Partitions, PartitionCount, (partition, lost) =>
        {
            started(partition);
            return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost);
        }, stopping: stopping);
}
