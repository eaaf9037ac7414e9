using RaftKv.Hosting;
using RaftKv.Housekeeping;

namespace RaftKv.Released.Behavior;

/// <summary>Healthy items meet trouble of the cluster.</summary>
internal static class OutageScenarios
{
    private const int Handlers = 4;

    /// <summary>
    /// The store is full until it has refused one request. An item has only one attempt, so the result does not depend on how many
    /// attempts fit into that time.
    /// </summary>
    public static async Task FullStoreAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await QueueScenarios.EnqueueAsync(test.Store.Queues, "q", "\"before\"", "\"counts\"");
        (TaskCompletionSource started, TaskCompletionSource full, TaskCompletionSource refused) = (Wait.Signal(), Wait.Signal(), Wait.Signal());
        InterceptingStore store = new(test.Store)
        {
            OnRefusal = refusal => _ = refusal.Error == RaftKvError.NoSpace && refused.TrySetResult(),
        };
        QueueHandlerOptions options = new() { ConcurrencyMax = 1, AttemptsMax = 1, RetryDelay = TimeSpan.Zero, TimeToLive = Wait.Limit };
        await using TestApplication application = await TestApplication.HandleAsync(store, "q", options, async (delivery, token) =>
        {
            started.TrySetResult();
            await full.Task;
            if (delivery.Value == "counts")
                await store.Counters.AddAsync("count", 1, token);
        });

        // The host's own first write must not be the one that is refused.
        await Wait.ForKeysAsync(test.Store, "raftkv/queues/q", 1);
        await started.Task;
        await test.Member.Alarms.RaiseAsync(AlarmKind.NoSpace);
        full.SetResult();
        await refused.Task;
        await test.Member.Alarms.EndAsync(AlarmKind.NoSpace);
        await HandlerScenarios.DrainedAsync(test.Store, "q");
        long deadLetters = (await test.Store.Queues.GetStatusAsync("q")).DeadLetters;
        see.Note("an item whose handler writes", $"counted {await test.Store.Counters.GetAsync("count")}, dead letters {deadLetters}");
    }

    /// <summary>While all handlers work, their requests fail as without a quorum, until their leases have expired. No process crashes.</summary>
    public static async Task LostQuorumAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await QueueScenarios.EnqueueAsync(test.Store.Queues, "q", [.. Enumerable.Repeat("\"item\"", Handlers)]);
        (bool hasQuorum, int running) = (true, 0);
        InterceptingStore store = new(test.Store)
        {
            BeforeRequest = () => Volatile.Read(ref hasQuorum)
                ? Task.CompletedTask
                : throw new RaftKvException("There is no quorum.", WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader },
        };
        TaskCompletionSource finish = Wait.Signal();
        QueueHandlerOptions options = new() { ConcurrencyMax = Handlers };
        await using TestApplication application = await TestApplication.HandleAsync(store, "q", options, async (_, token) =>
        {
            Interlocked.Increment(ref running);
            await finish.Task.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref running);
            token.ThrowIfCancellationRequested();
        });
        await Wait.UntilAsync(() => Volatile.Read(ref running) == Handlers);

        Volatile.Write(ref hasQuorum, false);
        test.Clock.Advance(options.TimeToLive * 1.2);
        await Wait.UntilAsync(() => Volatile.Read(ref running) == 0);
        Volatile.Write(ref hasQuorum, true);

        // The lease clock stands still, so an item that is delayed now stays delayed.
        bool canListItems = typeof(Queues).Assembly.GetName().Version >= new Version(0, 4);
        await Wait.UntilAsync(async () => Volatile.Read(ref running) == Handlers || (canListItems && await AreAllDelayedAsync(test.Store)));
        see.Note("when the quorum is back", Volatile.Read(ref running) == Handlers ? "all handlers work again" : "all items are delayed");
        finish.SetResult();
    }

    private static async Task<bool> AreAllDelayedAsync(IKeyValueStore store) =>
        (await store.Queues.ListItemsAsync("q", QueueItemState.Delayed)).Items.Count == Handlers;
}
