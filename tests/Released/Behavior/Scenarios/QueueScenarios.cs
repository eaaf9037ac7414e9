using System.Diagnostics;
using System.Text;
using RaftKv.Client;

namespace RaftKv.Released.Behavior;

internal static class QueueScenarios
{
    /// <summary>Takes only an item that is ready, and gives it three attempts.</summary>
    public static readonly TakeOptions AtOnce = new() { TimeToLive = Wait.Limit, WaitTimeout = TimeSpan.Zero, AttemptsMax = 3 };

    public static async Task TakingAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (IKeyValueStore store, Queues queues) = (test.Store, test.Store.Queues);
        await see.CallAsync("take from an empty queue", () => queues.TakeAsync("q", AtOnce));
        await EnqueueAsync(queues, "q", "a", "b", "c");
        QueueItem a = (await queues.TakeAsync("q", AtOnce))!;
        QueueItem b = (await queues.TakeAsync("q", AtOnce))!;
        see.Note("first items", (QueueItem[])[a, b]);
        await see.CallAsync("status", () => queues.GetStatusAsync("q"));
        await see.CallAsync("complete with a false condition", () => a.TryCompleteAsync(Transaction.When(Compare.Version("done").Equal(1))));
        await see.CallAsync("complete with an else branch", () => a.TryCompleteAsync(Transaction.When().Else(Operation.Get("done"))));
        await see.CallAsync("complete", () => a.CompleteAsync([Operation.Put("done", "a")]));
        await see.CallAsync("complete again", () => a.CompleteAsync([Operation.Put("done", "twice")]));
        await see.CallAsync("abandon after the completion", () => a.AbandonAsync());
        see.Note("result", (await store.GetAsync("done"))?.ValueText);
        await see.CallAsync("release", b.ReleaseAsync);
        await see.CallAsync("complete after the release", () => b.CompleteAsync());

        List<QueueItem> deliveries = [];
        while (deliveries.Count < 10 && await queues.TakeAsync("q", AtOnce) is { } item)
        {
            deliveries.Add(item);
            await item.AbandonAsync(reason: $"failure {item.Attempt}");
        }

        see.Note("deliveries of items that always fail", deliveries);
        ValueTask<QueueItem?> waiter = queues.TakeAsync("later", new WaitOptions { TimeToLive = Wait.Limit });
        await EnqueueAsync(queues, "later", "d");
        see.Note("waiting consumer", await waiter);
        await see.CallAsync("take with a canceled token", () => queues.TakeAsync("q", null, new CancellationToken(true)));
    }

    public static async Task DeadLettersAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        Queues queues = test.Store.Queues;
        TakeOptions once = new() { TimeToLive = Wait.Limit, WaitTimeout = TimeSpan.Zero, AttemptsMax = 1 };
        await EnqueueAsync(queues, "q", "abandoned", "released", "silent");
        await (await queues.TakeAsync("q", once))!.AbandonAsync(reason: "broken");
        await (await queues.TakeAsync("q", once))!.DisposeAsync();
        await (await queues.TakeAsync("q", once))!.AbandonAsync();
        List<DeadLetter> letters = await queues.ListDeadLettersAsync("q").ToListAsync();
        see.Note("list", letters);
        await see.CallAsync("status", () => queues.GetStatusAsync("q"));
        await see.CallAsync("requeue", () => queues.RequeueDeadLetterAsync("q", letters[0].Id));
        await see.CallAsync("requeue again", () => queues.RequeueDeadLetterAsync("q", letters[0].Id));
        await see.CallAsync("delete", () => queues.DeleteDeadLetterAsync("q", letters[1].Id));
        await see.CallAsync("delete an unknown ID", () => queues.DeleteDeadLetterAsync("q", "unknown"));
        await see.CallAsync("take the requeued item", () => queues.TakeAsync("q", AtOnce));
        await see.CallAsync("status at the end", () => queues.GetStatusAsync("q"));
    }

    public static async Task OutboxAsync(Observer see)
    {
        const int OperationsMax = 32;
        await using TestStore test = await TestStore.OpenAsync(see, options => options.TransactionOperationsMax = OperationsMax);
        (IKeyValueStore store, Queues queues) = (test.Store, test.Store.Queues);
        byte[] value = "item"u8.ToArray();
        await see.CallAsync("types of a prepared enqueue", () => TypesAsync(TimeSpan.Zero));
        await see.CallAsync("types of a prepared enqueue with a delay", () => TypesAsync(TimeSpan.FromHours(1)));
        await see.CallAsync("as many prepared enqueues as operations", async () =>
        {
            List<Operation> enqueues = [];
            for (int i = 0; i < OperationsMax; i++)
                enqueues.Add(await queues.PrepareEnqueueAsync("prepared", value));
            await store.TransactAsync(Transaction.Always(enqueues));
            return await queues.GetStatusAsync("prepared");
        });
        await see.CallAsync("as many optimistic enqueues as operations", async () =>
        {
            await store.TransactAsync(async transaction =>
            {
                for (int i = 0; i < OperationsMax; i++)
                    await queues.EnqueueAsync(transaction, "optimistic", value);
            });
            return await queues.GetStatusAsync("optimistic");
        });
        await store.TransactAsync(Transaction.When(Compare.Version("missing").Equal(1)).Then(await queues.PrepareEnqueueAsync("never", value)));
        await see.CallAsync("enqueue with a false condition", () => queues.GetStatusAsync("never"));

        async ValueTask<string> TypesAsync(TimeSpan delay)
        {
            Operation enqueue = await queues.PrepareEnqueueAsync("q", value, delay);
            return $"{enqueue.GetType().Name}, {(await store.TransactAsync(Transaction.Always(enqueue))).Results.Single().GetType().Name}";
        }
    }

    public static async Task DelaysAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        Queues queues = test.Store.Queues;
        Operation prepared = await queues.PrepareEnqueueAsync("q", "prepared"u8.ToArray(), TimeSpan.FromMinutes(10));
        test.Clock.Advance(TimeSpan.FromMinutes(10));
        await test.Store.TransactAsync(Transaction.Always(prepared));
        await queues.EnqueueAsync("q", "delayed"u8.ToArray(), TimeSpan.FromMinutes(5));
        await EnqueueAsync(queues, "q", "abandoned");
        await (await queues.TakeAsync("q", AtOnce))!.AbandonAsync(TimeSpan.FromMinutes(7), "not yet");
        await see.CallAsync("status", () => queues.GetStatusAsync("q"));
        for (int minute = 0; minute <= 12; minute += 3)
        {
            await using (QueueItem? item = await queues.TakeAsync("q", AtOnce))
            {
                see.Note($"ready after {minute} minutes", item);
                await (item?.CompleteAsync() ?? ValueTask.CompletedTask);
            }

            test.Clock.Advance(TimeSpan.FromMinutes(3));
        }
    }

    /// <summary>An enqueue is committed only after its delay has passed. A client's clock cannot be replaced, so this takes real time.</summary>
    public static async Task PreparedDelayAsync(Observer see)
    {
        await using RaftKvClient client = TestStore.Connect(see.EtcdUrl);
        for (TimeSpan delay = TimeSpan.FromSeconds(2); delay < Wait.Limit / 2; delay *= 2)
        {
            string queue = $"behavior/{Guid.NewGuid():N}";
            Operation enqueue = await client.Queues.PrepareEnqueueAsync(queue, "item"u8.ToArray(), delay);
            DateTimeOffset longOverdue = DateTimeOffset.UtcNow + 2 * delay;
            await Wait.UntilAsync(() => DateTimeOffset.UtcNow >= longOverdue);
            long beforeCommit = Stopwatch.GetTimestamp();
            await client.TransactAsync(Transaction.Always(enqueue));
            await using QueueItem? item = await client.Queues.TakeAsync(queue, AtOnce);

            // An item that a busy machine takes this late proves nothing, so the next round has a longer delay.
            if (item is not null && Stopwatch.GetElapsedTime(beforeCommit) >= delay)
                continue;
            see.Note("right after the commit", item is null ? "the item is delayed" : "the item is delivered");
            return;
        }

        throw new TimeoutException("The machine was too slow to take an item within any delay.");
    }

    public static async Task EnqueueAsync(Queues queues, string queue, params string[] values)
    {
        foreach (string value in values)
            await queues.EnqueueAsync(queue, Encoding.UTF8.GetBytes(value));
    }
}
