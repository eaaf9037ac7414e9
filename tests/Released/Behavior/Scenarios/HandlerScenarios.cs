using System.Collections.Concurrent;
using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

internal static class HandlerScenarios
{
    private static readonly QueueHandlerOptions OneAtATime =
        new() { ConcurrencyMax = 1, AttemptsMax = 3, RetryDelay = TimeSpan.Zero, TimeToLive = Wait.Limit };

    public static async Task OutcomesAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        ConcurrentQueue<string> deliveries = new();
        await using TestApplication application = await TestApplication.HandleAsync(store, "q", OneAtATime, (delivery, _) =>
        {
            deliveries.Enqueue($"attempt {delivery.Attempt}, last {delivery.IsLastAttempt}, after {Describe.Reason(delivery.PreviousReason)}");
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"done/{delivery.Value}", $"{delivery.Attempt}")));
            if (delivery.Value == "false condition")
                delivery.CommitOnCompletion(Transaction.When(Compare.Version("missing").Equal(1)));
            return delivery.Value switch
            {
                "always fails" => throw new FormatException("broken"),
                "fails once" when delivery.Attempt == 1 => Task.FromException(new FormatException("broken")),
                "cancels itself" => Task.FromCanceled(new CancellationToken(true)),
                _ => Task.CompletedTask,
            };
        });

        string[] items = ["\"succeeds\"", "\"fails once\"", "\"always fails\"", "\"false condition\"", "\"cancels itself\"", "7", "null"];
        foreach (string json in items)
        {
            await QueueScenarios.EnqueueAsync(store.Queues, "q", json);
            await DrainedAsync(store, "q");
            see.Note($"deliveries of {json}", deliveries);
            deliveries.Clear();
        }

        await see.CallAsync("dead letters", () => store.Queues.ListDeadLettersAsync("q").ToListAsync());
        see.Note("committed", (await store.RangeAsync(KeyRange.Prefix("done/"))).Items.Select(pair => $"{pair.KeyText}={pair.ValueText}"));
    }

    public static async Task ShutdownAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await test.Store.Queues.EnqueueAsync("q", "item", Json.Default.String);
        (TaskCompletionSource started, TaskCompletionSource canceled) = (Wait.Signal(), Wait.Signal());
        await using (TestApplication application = await TestApplication.HandleAsync(test.Store, "q", OneAtATime, async (_, token) =>
        {
            token.Register(canceled.SetResult);
            started.SetResult();
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token);
        }))
        {
            await started.Task;
            await application.AbortAsync();
            await canceled.Task;
        }

        await using QueueItem item = (await test.Store.Queues.TakeAsync("q", new WaitOptions { TimeToLive = Wait.Limit }))!;
        see.Note("next attempt", item.Attempt);
        see.Note("previous reason", Describe.Reason(item.PreviousReason));
    }

    /// <summary>The first item fails once. Watches lag until the second delivery, so the order cannot depend on a race with a watch.</summary>
    public static async Task RetryOrderAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await QueueScenarios.EnqueueAsync(test.Store.Queues, "q", "\"a\"", "\"b\"");
        TaskCompletionSource secondDelivery = Wait.Signal();

        // A consumer may also keep the order by waiting for its watch.
        Task lag = Task.Run(async () =>
            await secondDelivery.Task.WaitAsync(Wait.Limit / 2, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing));
        InterceptingStore lagging = new(test.Store) { WatchGate = lag };
        ConcurrentQueue<string> deliveries = new();
        await using TestApplication application = await TestApplication.HandleAsync(lagging, "q", OneAtATime, (delivery, _) =>
        {
            deliveries.Enqueue($"{delivery.Value} {delivery.Attempt}");
            if (deliveries.Count == 1)
                throw new FormatException("broken");
            secondDelivery.TrySetResult();
            return Task.CompletedTask;
        });
        await DrainedAsync(test.Store, "q");
        see.Note("items and attempts", deliveries);
    }

    /// <summary>Waits until every item is completed or a dead letter.</summary>
    public static Task DrainedAsync(IKeyValueStore store, string queue) =>
        Wait.UntilAsync(async () => (await store.Queues.GetStatusAsync(queue)).Depth == 0);
}
