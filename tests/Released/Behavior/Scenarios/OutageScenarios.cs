using RaftKv.Hosting;
using RaftKv.Housekeeping;

namespace RaftKv.Released.Behavior;

/// <summary>What happens to healthy items when the cluster or their consumer has trouble.</summary>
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
        InterceptingStore store = FailingStore(test.Store, () => Volatile.Read(ref hasQuorum));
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

        await Wait.UntilAsync(async () => Volatile.Read(ref running) == Handlers || await CountDelayedAsync(test.Store) == Handlers);
        see.Note("when the quorum is back", Volatile.Read(ref running) == Handlers ? "all handlers work again" : "all items are delayed");
        finish.SetResult();
    }

    public static async Task ReleasedItemAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await test.Store.Queues.EnqueueAsync("q", "item", Json.Default.String);
        await (await test.Store.Queues.TakeAsync("q"))!.DisposeAsync();
        await NoteNextDeliveryAsync(see, test.Store);
    }

    public static async Task CrashedConsumerAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await test.Store.Queues.EnqueueAsync("q", "item", Json.Default.String);
        bool isAlive = true;
        await FailingStore(test.Store, () => Volatile.Read(ref isAlive)).Queues.TakeAsync("q");
        Volatile.Write(ref isAlive, false);
        test.Clock.Advance(new HoldOptions().TimeToLive * 1.2);
        await NoteNextDeliveryAsync(see, test.Store);
    }

    private static async Task NoteNextDeliveryAsync(Observer see, IKeyValueStore store)
    {
        TaskCompletionSource<int> attempt = new();
        await using TestApplication application = await TestApplication.HandleAsync(
            store, "q", new QueueHandlerOptions(), (delivery, _) => Task.FromResult(attempt.TrySetResult(delivery.Attempt)));
        await Wait.UntilAsync(async () => attempt.Task.IsCompleted || await CountDelayedAsync(store) == 1);
        see.Note("the next handler", attempt.Task.IsCompleted ? $"runs attempt {await attempt.Task}" : "delays the item");
    }

    private static InterceptingStore FailingStore(IKeyValueStore store, Func<bool> isReachable) => new(store)
    {
        BeforeRequest = () => isReachable()
            ? Task.CompletedTask
            : throw new RaftKvException("There is no quorum.", WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader },
    };

    // The lease clock stands still, so a delay never ends. Before 0.4, items cannot be listed, and only a failed attempt delays an item.
    private static async Task<int> CountDelayedAsync(IKeyValueStore store)
    {
        return typeof(Queues).Assembly.GetName().Version < new Version(0, 4) ? 0 : await ListAsync();

        async Task<int> ListAsync() => (await store.Queues.ListItemsAsync("q", QueueItemState.Delayed)).Items.Count;
    }
}
