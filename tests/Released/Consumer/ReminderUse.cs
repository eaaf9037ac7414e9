using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>An application with dated items, operations on its queue, unit tests of its background work, and a machine in memory.</summary>
internal static class ReminderUse
{
    private static readonly DateTimeOffset FarDate = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static async Task RunAsync(string directory)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        Reminders.AddTo(builder, Path.Combine(directory, "store"), isSuspended: true);
        using (IHost host = builder.Build())
        {
            await host.StartAsync();
            KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
            await OperateQueueAsync(store);
            await ScheduleInTransactionsAsync(store);
            await TestBackgroundWorkAsync(store);
            await EraseAsync(store);
            await host.StopAsync();
        }

        await CountWordsAsync(Path.Combine(directory, "words"));
    }

    private static async Task OperateQueueAsync(KeyValueStore store)
    {
        DateTimeOffset date = TimeProvider.System.GetUtcNow();
        await Reminders.FillQueueAsync(store, date);
        IReadOnlyList<QueueItemInfo> delayed = await Reminders.ListDelayedAsync(store);
        foreach (QueueItemInfo item in delayed)
            Console.WriteLine($"dated: {item.ValueText}, {item.State}, due in {(item.DueTime!.Value - date).TotalHours:f0} hours");
        Console.WriteLine($"paused: {(await store.Queues.GetStatusAsync(Reminders.Queue)).IsPaused}, took {await DrainAsync(store)}");

        await store.Queues.ResumeAsync(Reminders.Queue);
        Console.WriteLine($"resumed: took {await DrainAsync(store)}");
        for (int call = 0; call < 2; call++)
            Console.WriteLine($"canceled: {await store.Queues.CancelAsync(Reminders.Queue, delayed[0].Id)}");
        Console.WriteLine($"retried: {await store.Queues.RetryNowAsync(Reminders.Queue, delayed[1].Id)}");

        QueueItem taken = (await store.Queues.TakeAsync(Reminders.Queue, new TakeOptions { AttemptsMax = 1, TimeToLive = TimeSpan.FromHours(1) }))!;
        await taken.AbandonAsync(reason: "no address");
        QueueItemInfo dead = (await store.Queues.ListItemsAsync(Reminders.Queue, QueueItemState.Dead)).Items.Single();
        Console.WriteLine($"dead: {dead.ValueText}, {dead.Attempts} attempts, {dead.Reason}, same ID {taken.Id == delayed[1].Id}");
        Console.WriteLine($"requeued: {await store.Queues.RequeueDeadLettersAsync(Reminders.Queue)}, took {await DrainAsync(store)}");
    }

    private static async Task ScheduleInTransactionsAsync(KeyValueStore store)
    {
        const string Queue = "renewals";
        string first = "";
        await store.TransactAsync(async transaction =>
        {
            first = await store.Queues.ScheduleAsync(transaction, Queue, 1, BillingJson.Default.Int32, TimeSpan.FromHours(1));
        });
        await store.TransactAsync(Transaction.Always(store.Queues.PrepareCancel(Queue, first)));
        (string second, Operation schedule) = await store.Queues.PrepareScheduleAsync(Queue, 2, BillingJson.Default.Int32, TimeSpan.FromHours(2));
        await store.TransactAsync(Transaction.Always(schedule));
        QueueItemPage page = await store.Queues.ListItemsAsync(Queue, QueueItemState.Delayed);
        Console.WriteLine($"rescheduled: {page.Items.Single().ValueText}, same ID {page.Items[0].Id == second}, more {page.Next is not null}");
    }

    private static async Task TestBackgroundWorkAsync(KeyValueStore store)
    {
        JobRun run = new(FarDate, fencingToken: 7);
        await new Reminders.SendDigest(store).RunAsync(run, CancellationToken.None);
        QueueDelivery<int> delivery = new(42) { Attempt = 3, IsLastAttempt = true, Id = "test" };
        await new BillingUse.Charge().HandleAsync(delivery, CancellationToken.None);
        await store.TransactAsync(run.CompletionTransaction);
        await store.TransactAsync(delivery.CompletionTransaction);
        Console.WriteLine($"job under test: {(await store.RangeAsync(KeyRange.Prefix("digests/"))).Items.Single().KeyText}");
        Console.WriteLine($"handler under test: {(await store.GetAsync("charged"))!.ValueText}");
        Console.WriteLine($"suspended: {await store.CountAsync(KeyRange.Prefix($"raftkv/jobs/{Reminders.Job}/replicas/"))} replicas have the job");
    }

    private static async Task EraseAsync(KeyValueStore store)
    {
        ErasureStatus erasure = await store.ForceErasureAsync();
        Console.WriteLine($"forced erasure: complete {erasure.IsComplete}, {erasure.FormerMembers.Count} former members");
        Console.WriteLine($"status: refuses writes {store.Status.WriteRefusal is not null}, one copy {store.Status.WritesHaveOneCopy}");
    }

    private static async Task CountWordsAsync(string directory)
    {
        for (int start = 0; start < 2; start++)
        {
            WordCountMachine machine = new() { CheckpointBytes = 1 };
            await using RaftNode node = await WordCountMachine.StartAsync(directory, machine);
            await WordCountMachine.CountAsync(node, "raft");
            Console.WriteLine($"in memory: {await WordCountMachine.CountAsync(node, "log")}, loaded {machine.IsLoaded}, {machine.Describe()}");
        }
    }

    private static async Task<string> DrainAsync(KeyValueStore store) => $"[{string.Join(", ", await Reminders.DrainQueueAsync(store))}]";
}
