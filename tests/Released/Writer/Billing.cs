using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>An application with a scheduled job and a queue.</summary>
internal static class Billing
{
    public const string Queue = "invoices";
    public const string BackupKey = "the key of the released backups, 0123456789";

    public static readonly TakeOptions ThreeAttempts = new() { WaitTimeout = TimeSpan.Zero, AttemptsMax = 3, TimeToLive = TimeSpan.FromMinutes(10) };

    /// <summary>Starts the application. Its job is due every second, and writes the key runs/SECONDS for each due time.</summary>
    public static async Task<IHost> StartAsync(string contentRoot, TimeProvider time, Action<RaftKvBuilder>? configure = null)
    {
        HostApplicationBuilder builder = new(
            new HostApplicationBuilderSettings { ContentRootPath = Directory.CreateDirectory(contentRoot).FullName, DisableDefaults = true });
        builder.Environment.EnvironmentName = Environments.Development;
        builder.Services.AddSingleton(time);
        RaftKvBuilder raftKv = builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1))
            .AddJob<RecordRun>("record", "* * * * * *", "UTC", MissedRuns.RunAll);
        configure?.Invoke(raftKv);
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    /// <summary>Leaves a dead letter, an item with two failed attempts, a new item, and an item that is delayed by an hour.</summary>
    public static async Task FillQueueAsync(IKeyValueStore store)
    {
        foreach ((string value, int failures) in (ValueTuple<string, int>[])[("dead", 3), ("retried", 2), ("new", 0)])
        {
            await store.Queues.EnqueueAsync(Queue, Encoding.UTF8.GetBytes(value));
            for (int attempt = 1; attempt <= failures; attempt++)
                await (await store.Queues.TakeAsync(Queue, ThreeAttempts))!.AbandonAsync(reason: $"failure {attempt}");
        }

        await store.Queues.EnqueueAsync(Queue, "delayed"u8.ToArray(), TimeSpan.FromHours(1));
    }

    /// <summary>Describes the queue and its dead letters, and completes the items that are ready.</summary>
    public static async Task<string> DrainQueueAsync(IKeyValueStore store)
    {
        QueueStatus status = await store.Queues.GetStatusAsync(Queue);
        StringBuilder text = new($"queue: {status.Depth} items, {status.Ready} ready, {status.DeadLetters} dead\n");
        await foreach (DeadLetter letter in store.Queues.ListDeadLettersAsync(Queue))
            text.Append(CultureInfo.InvariantCulture, $"dead letter: {letter.ValueText}, {letter.Attempts} attempts, {letter.Reason}\n");
        while (await store.Queues.TakeAsync(Queue, ThreeAttempts) is { } item)
        {
            text.Append(CultureInfo.InvariantCulture, $"item: {item.ValueText}, attempt {item.Attempt}, {item.PreviousReason ?? "no failure"}\n");
            await item.CompleteAsync();
        }

        return text.ToString();
    }

    public static async Task WaitForKeysAsync(IKeyValueStore store, string prefix, long count)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(3));
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (await store.CountAsync(KeyRange.Prefix(prefix)) < count)
            await timer.WaitForNextTickAsync(deadline.Token);
    }

    internal sealed class RecordRun : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Put($"runs/{run.DueTime.ToUnixTimeSeconds()}", $"{run.FencingToken}")));
            return Task.CompletedTask;
        }
    }
}
