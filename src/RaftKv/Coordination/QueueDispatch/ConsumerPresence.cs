using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>What one process shows to a queue's other consumers, and learns from them. Only the dispatcher's loop changes it.</summary>
internal sealed class ConsumerPresence(QueueContext context, QueueKeyLayout keyLayout, bool isHandler, QueueItemFilter filter, Action wakeDispatcher)
{
    /// <summary>The key that exists while a consumer waits for an item.</summary>
    public ConsumerPresenceKey WaiterKey { get; } = new(context, keyLayout.WaitingProcessKeys, publishesClock: !isHandler, wakeDispatcher);

    /// <summary>The key of a hosted handler, whether it is busy or not.</summary>
    public ConsumerPresenceKey HandlerKey { get; } = new(context, keyLayout.HandlerPresenceKeys, publishesClock: true, wakeDispatcher);

    public ConsumerClocks Clocks => field ??= new(context, keyLayout, isHandler ? HandlerKey : WaiterKey, isHandler);

    public void OnConsumerChanged(WatchEvent change)
    {
        WaiterKey.UpdateOlderConsumerCount(change);
        Clocks.OnConsumerChanged(change);
        if (change.Current is null && keyLayout.HandlerPresenceKeys.FindId(change.Key.Span) is not null)
            filter.OnHandlerLeft();
    }

    /// <summary>Deletes both keys. It does not fail, because a key that cannot be deleted ends with its lease.</summary>
    public async ValueTask LeaveAsync()
    {
        Task deleteTask = Task.WhenAll(WaiterKey.DeleteAsync().AsTaskInPlace(), HandlerKey.DeleteAsync().AsTaskInPlace());
        _ = (await deleteTask.WhenEnded().InPlace()).Exception;
    }
}
