namespace RaftKv.Coordination;

/// <summary>Separates the concurrent callers of one name behind a decorator by the data that they reach, and keeps their order.</summary>
/// <remarks>
/// The execution context cannot separate them, because each web request has its own. No route is looked up until a second context arrives.
/// </remarks>
internal sealed class WaiterRouter(IKeyValueStore store, string name)
{
    // How long a caller that a decorator delays can hold up later callers, which may belong to other tenants.
    private static readonly TimeSpan OrderWaitMax = TimeSpan.FromSeconds(5);

    private static readonly ReadOptions LocalRead = new() { Serializable = true };

    private readonly TaskCompletionSource<StoreRoute?> _firstRoute = new();

    // The context of all callers so far, or null once another one has arrived.
    private ExecutionContext? _onlyContext = ExecutionContext.Capture() ?? AmbientContext.Empty;
    private Task? _lastArrival;

    /// <summary>The number of callers that have not stopped waiting. The limiter changes it under its lock.</summary>
    public int CallerCount { get; set; }

    /// <summary>Finds the caller's route, and enqueues the caller after all earlier ones.</summary>
    /// <param name="enqueue">Receives the route, or null if it is unknown or the same as the first caller's.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<T> EnqueueInOrderAsync<T>(Func<StoreRoute?, T> enqueue, CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _onlyContext) is { } onlyContext && onlyContext == ExecutionContext.Capture())
            return enqueue(null);
        TaskCompletionSource enqueued = new();
        Task turn = Interlocked.Exchange(ref _lastArrival, enqueued.Task) ?? _firstRoute.Task;
        if (Interlocked.Exchange(ref _onlyContext, null) is { } firstContext)
            InlineCompletionRunner.RunAsLibraryThread(store, () => _ = FindFirstRouteAsync(firstContext));
        try
        {
            StoreRoute? route = await FindRouteAsync(cancellationToken).OrCanceled(cancellationToken).InPlace();
            if (!turn.IsCompleted)
            {
                await new WaitDeadline(StoreContext.Of(store).Clock, OrderWaitMax)
                    .WaitAsync(token => new ValueTask(turn.OrCanceled(token)), cancellationToken).InPlace();
            }
            turn = Task.CompletedTask;
            return enqueue(_firstRoute.Task.IsCompleted && route == await _firstRoute.Task.InPlace() ? null : route);
        }
        finally
        {
            _ = PassTurnAsync(turn, enqueued);
        }
    }

    // A canceled caller passes its turn on only when it would have had it.
    private async Task PassTurnAsync(Task turn, TaskCompletionSource enqueued)
    {
        await turn.InPlace();
        InlineCompletionRunner.RunAsLibraryThread(store, enqueued.SetResult);
    }

    private async Task FindFirstRouteAsync(ExecutionContext firstContext)
    {
        ExecutionContext.Restore(firstContext);
        InlineCompletionRunner.RunAsLibraryThread(store, await FindRouteAsync(CancellationToken.None).InPlace(), _firstRoute.SetResult);
    }

    private Task<StoreRoute?> FindRouteAsync(CancellationToken token) => StoreRoute.FindAsync(name, key => store.CountAsync(key, LocalRead, token));
}
