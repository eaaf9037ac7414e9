using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

/// <summary>What queues offer from 0.4 on.</summary>
internal static class QueueOperationScenarios
{
    public static async Task OperationsAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (Queues queues, TakeOptions atOnce) = (test.Store.Queues, QueueScenarios.AtOnce);
        string dated = await queues.ScheduleAsync("q", "dated"u8.ToArray(), new DateTimeOffset(2080, 1, 1, 0, 0, 0, TimeSpan.Zero));
        string delayed = await queues.ScheduleAsync("q", "delayed"u8.ToArray(), TimeSpan.FromHours(1));
        string ready = await queues.ScheduleAsync("q", "ready"u8.ToArray());
        QueueItemPage page = await queues.ListItemsAsync("q", QueueItemState.Delayed, limit: 1);
        see.Note("first page of delayed items", page.Items.Select(item => $"{item.ValueText}, {item.State}, due {Describe.Value(item.DueTime)}"));
        see.Note("second page", (await queues.ListItemsAsync("q", QueueItemState.Delayed, page.Next)).Items.Select(item => item.ValueText));

        // Release 0.11 has another return type, so the call is bound when it runs.
        await ((dynamic)queues).PauseAsync("q", CancellationToken.None);
        see.Note("paused", (await queues.GetStatusAsync("q")).IsPaused);
        await see.CallAsync("take during the pause", () => queues.TakeAsync("q", atOnce));
        await queues.ResumeAsync("q");
        QueueItem running = (await queues.TakeAsync("q", atOnce))!;
        see.Note("the item has its scheduled ID", running.Id == ready);
        see.Note("running", (await queues.ListItemsAsync("q", QueueItemState.Running)).Items.Select(item => $"{item.ValueText}, {item.Attempts}"));
        await see.CallAsync("cancel a running item", () => queues.CancelAsync("q", ready));
        await see.CallAsync("complete a canceled item", () => running.CompleteAsync());
        await see.CallAsync("cancel again", () => queues.CancelAsync("q", ready));
        await see.CallAsync("cancel in a transaction", () => test.Store.TransactAsync(async write => await queues.CancelAsync(write, "q", dated)));
        await see.CallAsync("retry a delayed item", () => queues.RetryNowAsync("q", delayed));

        QueueItem retried = (await queues.TakeAsync("q", new TakeOptions { TimeToLive = Wait.Limit, AttemptsMax = 1 }))!;
        see.Note("retried", retried);
        await retried.AbandonAsync();
        await see.CallAsync("requeue all dead letters", () => queues.RequeueDeadLettersAsync("q"));
        await see.CallAsync("status", () => queues.GetStatusAsync("q"));
    }

    public static async Task HandlerTimeoutAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await test.Store.Queues.EnqueueAsync("q", "slow", Json.Default.String);
        QueueHandlerOptions options = new() { AttemptsMax = 1, TimeToLive = Wait.Limit, Timeout = TimeSpan.FromMilliseconds(50) };
        await using TestApplication application = await TestApplication.HandleAsync(test.Store, "q", options, async (delivery, token) =>
        {
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put("partial", "work")));
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        });
        await HandlerScenarios.DrainedAsync(test.Store, "q");
        await see.CallAsync("dead letters", () => test.Store.Queues.ListDeadLettersAsync("q").ToListAsync());
        await see.CallAsync("writes of a handler that returns after its timeout", () => test.Store.CountAsync(KeyRange.Single("partial")));
    }
}
