using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>The loop for a hosted handler. It waits for the store after a failure, and runs until it is stopped.</summary>
internal sealed class HostedQueueDispatcher(QueueContext context, QueueKeyLayout keyLayout, QueueConsumerOptions options, TimeSpan timeToLive)
    : QueueDispatcher(context, keyLayout, options, isHandler: true)
{
    private bool _hasFailed;

    protected override async ValueTask<TimeSpan?> RunRoundAsync()
    {
        if (BatchWindow.ShouldWait(Consumers.Count, ReadyItemCount, WakeSignal))
            return null;
        (List<WaitingConsumer> batch, WaitingConsumer[] expired) = await BeginRoundAsync().InPlace();
        TimeSpan? timeUntilSkipsEnd = Filter.ExpireUnreadableItemSkips();
        // Even while all slots are busy, the handler stays registered and ends delays.
        TimeSpan? pause = await ServeAsync(batch, expired, timeToLive).InPlace();
        if (_hasFailed)
            Options.Observer?.OnStoreFailure(null);
        _hasFailed = false;
        return ShorterOf(pause, timeUntilSkipsEnd);
    }

    protected override async ValueTask<bool> TryRecoverAsync(Exception failure)
    {
        if (Stopping.IsCompleted)
        {
            Consumers.FailAll(failure);
            return !Consumers.TryCloseIfEmpty();
        }
        _hasFailed = true;
        await Context.Probe.WaitUntilAvailableAsync(
            KeyLayout.PausedKey, StoreProbe.RetryInterval, () => Options.Observer?.OnStoreFailure(failure), Stopping).InPlace();
        return true;
    }
}
