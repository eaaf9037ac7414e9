using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>What one process shows to a queue's other consumers, and learns from them. Only the dispatcher's loop changes it.</summary>
internal sealed class ConsumerPresence
{
    private readonly QueueKeyLayout _keyLayout;
    private readonly QueueHandlerPolicy? _policy;

    public ConsumerPresence(QueueContext context, QueueKeyLayout keyLayout, QueueHandlerPolicy? policy, Action wakeDispatcher)
    {
        _keyLayout = keyLayout;
        _policy = policy;
        WaiterKey = new ConsumerPresenceKey(context, keyLayout.WaitingProcessKeys, publishesClock: policy is null, wakeDispatcher);
        HandlerKey = new ConsumerPresenceKey(context, keyLayout.HandlerPresenceKeys, publishesClock: true, wakeDispatcher);
        Clocks = new ConsumerClocks(context, keyLayout, policy is null ? WaiterKey : HandlerKey, isHandler: policy is not null);
    }

    /// <summary>The key that exists while a consumer waits for an item.</summary>
    public ConsumerPresenceKey WaiterKey { get; }

    /// <summary>The key of a hosted handler, whether it is busy or not.</summary>
    public ConsumerPresenceKey HandlerKey { get; }

    public ConsumerClocks Clocks { get; }

    public void OnConsumerChanged(WatchEvent change)
    {
        WaiterKey.UpdateOlderConsumerCount(change);
        Clocks.OnConsumerChanged(change);
        if (change.Current is null && _keyLayout.HandlerPresenceKeys.FindId(change.Key.Span) is not null)
            _policy?.OnHandlerLeft();
    }

    /// <summary>Deletes both keys. It does not fail, because a key that cannot be deleted ends with its lease.</summary>
    public async ValueTask LeaveAsync()
    {
        Task deleteTask = Task.WhenAll(WaiterKey.DeleteAsync().AsTaskInPlace(), HandlerKey.DeleteAsync().AsTaskInPlace());
        _ = (await deleteTask.WhenEnded().InPlace()).Exception;
    }
}
