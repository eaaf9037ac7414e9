using System.Globalization;
using System.Text;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>An application with a yearly job, and a queue whose items are due at a date.</summary>
internal static class Reminders
{
    public const string Queue = "reminders";
    public const string Job = "digest";

    /// <summary>While this key exists, a run of the job writes the key started and then hangs.</summary>
    public const string HangKey = "hang";

    public static readonly TakeOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromMinutes(10) };

    /// <summary>Adds the store and the job. Each completed run writes a key below digests/.</summary>
    public static RaftKvBuilder AddTo(IHostApplicationBuilder builder, string directory, bool isSuspended = false) =>
        builder.AddRaftKv(options =>
            {
                (options.DataDirectory, options.Voters, options.ClusterId) = (directory, 1, "reminders");
                (options.RequestTimeout, options.SuspendBackgroundWork) = (TimeSpan.FromMinutes(1), isSuspended);
            })
            .AddJob<SendDigest>(Job, "0 3 1 6 *", "UTC", new JobOptions { Missed = MissedRuns.RunOnce, Timeout = TimeSpan.FromHours(1) });

    /// <summary>Leaves a paused queue with a ready item, and with items that are due one, two and three days after a date.</summary>
    public static async Task FillQueueAsync(IKeyValueStore store, DateTimeOffset date)
    {
        await store.Queues.ScheduleAsync(Queue, "ready"u8.ToArray());
        for (int days = 1; days <= 3; days++)
            await store.Queues.ScheduleAsync(Queue, Encoding.UTF8.GetBytes($"day {days}"), date.AddDays(days));
        await store.Queues.PauseAsync(Queue);
    }

    public static async Task<IReadOnlyList<QueueItemInfo>> ListDelayedAsync(IKeyValueStore store) =>
        (await store.Queues.ListItemsAsync(Queue, QueueItemState.Delayed)).Items;

    /// <summary>Describes the queue, and each delayed item with its ID and its due time.</summary>
    public static async Task<string> DescribeQueueAsync(IKeyValueStore store)
    {
        QueueStatus status = await store.Queues.GetStatusAsync(Queue);
        StringBuilder text = new($"queue: {status.Depth} items, {status.Ready} ready, paused {status.IsPaused}\n");
        foreach (QueueItemInfo item in await ListDelayedAsync(store))
            text.Append(CultureInfo.InvariantCulture, $"{item.Id}: {item.ValueText}, due {item.DueTime:O}\n");
        return text.ToString();
    }

    /// <summary>Completes the items that can be taken, and returns their values.</summary>
    public static async Task<List<string>> DrainQueueAsync(IKeyValueStore store, string queue = Queue)
    {
        List<string> values = [];
        for (; await store.Queues.TakeAsync(queue, NoWait) is { } item; await item.CompleteAsync())
            values.Add(item.ValueText);
        return values;
    }

    internal sealed class SendDigest(KeyValueStore store) : IScheduledJob
    {
        public async Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            if (await store.GetAsync(HangKey, cancellationToken: cancellationToken) is not null)
            {
                await store.PutAsync("started", $"{run.DueTime:O}", cancellationToken: cancellationToken);
                await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken);
            }

            run.CommitOnCompletion(Transaction.Always(Operation.Put($"digests/{run.DueTime:O}", "")));
        }
    }
}
