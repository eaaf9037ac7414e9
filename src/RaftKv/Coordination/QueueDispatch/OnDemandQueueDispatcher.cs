using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>The loop for calls of <see cref="Queues.TakeAsync"/>. It passes failures to the callers, and ends when it is idle.</summary>
internal sealed class OnDemandQueueDispatcher(QueueContext context, QueueKeyLayout keyLayout)
    : QueueDispatcher(context, keyLayout, new QueueConsumerOptions(), isHandler: false)
{
    // Following this many changes costs about as much as starting a new loop.
    private const int RestartCostInChanges = 32;

    // How long the view is kept without consumers, so that a consumer that polls does not read all delayed items each time.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private long _lastUsedAt = context.TimeProvider.GetTimestamp();
    private long _changeCountAtLastUse;

    protected override bool ShouldEnd => base.ShouldEnd || Context.TimeProvider.GetElapsedTime(_lastUsedAt) >= IdleTimeout || IsCheaperToRestart;

    // An application may create a decorator for each call, and never use this loop again. All those loops would process every change of the queue.
    private bool IsCheaperToRestart => StoreContext.Of(Context.Store).IsDecorated
        && View.ChangeCount - _changeCountAtLastUse > RestartCostInChanges + Math.Max(View.ReadClaimCount, View.ItemIndex.DelayedItems.Count);

    protected override async ValueTask<TimeSpan?> RunRoundAsync()
    {
        (List<WaitingConsumer> batch, WaitingConsumer[] expired) = await BeginRoundAsync().InPlace();
        if (batch.Count == 0)
            return IsCheaperToRestart ? TimeSpan.Zero : IdleTimeout;
        _lastUsedAt = Context.TimeProvider.GetTimestamp();
        _changeCountAtLastUse = View.ChangeCount;
        return await ServeAsync(batch, expired, batch[0].ClaimOptions.TimeToLive).InPlace();
    }

    protected override async ValueTask<bool> TryRecoverAsync(Exception failure)
    {
        Consumers.FailAll(failure);
        // Without a consumer or a view, there is nothing to keep. This also ends the loop of a store that was closed.
        if (View.SyncedRevision == 0 && Consumers.TryCloseIfEmpty())
            return false;
        // Only a new consumer ends the pause early, because the failure itself may have set the signal.
        WaitDeadline pause = new(Context.TimeProvider, StoreProbe.RetryInterval);
        while (!Stopping.IsCompleted && Consumers.Count == 0 && pause.Remaining is { Ticks: > 0 } remainingTime)
            await WakeSignal.WaitAsync(remainingTime).InPlace();
        return true;
    }
}
