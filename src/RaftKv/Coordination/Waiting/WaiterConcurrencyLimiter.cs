namespace RaftKv.Coordination;

/// <summary>
/// Limits how many callers of this process wait in the store for one name. The others wait here in arrival order, and cost no lease, key or watch.
/// </summary>
/// <remarks>
/// A caller is admitted until it acquires the hold or gives up, so holders are not limited. Each admitted caller has its own key, so a caller of
/// another process waits behind at most <see cref="AdmittedWaitersMax"/> waiters of this one. Behind a decorator, each
/// <see cref="StoreRoute"/> has its own queue.
/// </remarks>
internal sealed class WaiterConcurrencyLimiter(IKeyValueStore store)
{
    /// <summary>The maximum number of admitted callers per name.</summary>
    public const int AdmittedWaitersMax = 32;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Name, StoreRoute? Route), WaiterPermitQueue> _queues = [];
    private readonly Dictionary<string, WaiterRouter> _routers = [];

    /// <summary>Adds a caller to the end of a name's queue. Dispose the permit when the caller stops waiting.</summary>
    /// <param name="name">The primitive's name.</param>
    /// <param name="rule">Determines whether the caller may write its key together with other callers.</param>
    /// <param name="cancellationToken">Cancels the wait for a decorator.</param>
    public ValueTask<WaiterPermit> EnqueueAsync(string name, AcquisitionRule rule, CancellationToken cancellationToken) =>
        StoreContext.Of(store).IsDecorated ? EnqueueByRouteAsync(name, rule, cancellationToken) : new(Enqueue(name, null, rule));

    /// <summary>Changes a caller's queue under the lock, and then notifies the callers that the change has admitted or refused.</summary>
    public void Update<T>(WaiterPermit permit, T argument, Action<WaiterPermitQueue, WaiterPermit, T> change)
    {
        WaiterPermit? next;
        lock (_lock)
        {
            change(permit.Queue, permit, argument);
            next = permit.Queue.IsNotifying ? null : TakeNextToNotify(permit.Queue);
        }
        // The callers continue inline and may re-enter this method, so one thread notifies them in a loop. Recursion would overflow the stack.
        while (next is not null)
        {
            InlineCompletionRunner.RunAsLibraryThread(store, next.Decided!, static decided => decided.SetResult());
            lock (_lock)
                next = TakeNextToNotify(permit.Queue);
        }
    }

    public void LeaveRouter(string name)
    {
        if (!StoreContext.Of(store).IsDecorated)
            return;
        lock (_lock)
        {
            if (--_routers[name].CallerCount == 0)
                _routers.Remove(name);
        }
    }

    private async ValueTask<WaiterPermit> EnqueueByRouteAsync(string name, AcquisitionRule rule, CancellationToken cancellationToken)
    {
        WaiterRouter? router;
        lock (_lock)
        {
            if (!_routers.TryGetValue(name, out router))
                _routers.Add(name, router = new WaiterRouter(store, name));
            router.CallerCount++;
        }
        try
        {
            return await router.EnqueueInOrderAsync(route => Enqueue(name, route, rule), cancellationToken).InPlace();
        }
        catch
        {
            LeaveRouter(name);
            throw;
        }
    }

    private WaiterPermit Enqueue(string name, StoreRoute? route, AcquisitionRule rule)
    {
        lock (_lock)
        {
            if (!_queues.TryGetValue((name, route), out WaiterPermitQueue? queue))
                _queues.Add((name, route), queue = new WaiterPermitQueue(name, route));
            WaiterPermit permit = new(this, queue)
            {
                IsExclusive = rule == AcquisitionRule.Exclusive,
                NeedsSlot = rule.HolderLimit is not null && StoreContext.Of(store).IsDecorated,
            };
            queue.Add(permit);
            return permit;
        }
    }

    private WaiterPermit? TakeNextToNotify(WaiterPermitQueue queue)
    {
        WaiterPermit? next = queue.TakeNextToNotify();
        if (next is null && queue.IsEmpty && _queues.GetValueOrDefault(queue.Id) == queue)
            _queues.Remove(queue.Id);
        return next;
    }
}
