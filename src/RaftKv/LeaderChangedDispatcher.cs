using RaftKv.Node;

namespace RaftKv;

/// <summary>Calls the handlers of <see cref="KeyValueStore.LeaderChanged"/>. It starts watching the leader when the first handler is added.</summary>
internal sealed class LeaderChangedDispatcher(KeyValueStore store)
{
    private readonly Lock _lock = new();
    private EventHandler<LeaderChange>? _handlers;
    private bool _isWatching;

    public void Add(EventHandler<LeaderChange>? handler)
    {
        lock (_lock)
        {
            _handlers += handler;
            if (_isWatching)
                return;
            _isWatching = true;
        }
        _ = Task.Run(DispatchChangesAsync);
    }

    public void Remove(EventHandler<LeaderChange>? handler)
    {
        lock (_lock)
            _handlers -= handler;
    }

    private async Task DispatchChangesAsync()
    {
        AmbientContext.Clear();
        await foreach (LeaderChange change in store.WatchLeaderAsync().ConfigureAwait(false))
        {
            EventHandler<LeaderChange>? handlers;
            lock (_lock)
                handlers = _handlers;
            foreach (EventHandler<LeaderChange> handler in Delegate.EnumerateInvocationList(handlers))
            {
                using (AmbientContext.Preserve())
                    handler(store, change);
            }
        }
    }
}
