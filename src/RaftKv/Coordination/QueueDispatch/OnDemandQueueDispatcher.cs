using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>The loop for calls of <see cref="Queues.TakeAsync"/>. It passes failures to the callers, and ends when it is idle.</summary>
internal sealed class OnDemandQueueDispatcher(QueueContext context, QueueKeyLayout keyLayout) : QueueDispatcher(context, keyLayout, policy: null)
{
    // How long the view is kept without consumers, so that a consumer that polls does not read all delayed items each time.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private long _lastUsedAt = context.TimeProvider.GetTimestamp();

    protected override bool ShouldEnd => base.ShouldEnd || Context.TimeProvider.GetElapsedTime(_lastUsedAt) >= IdleTimeout;

    protected override async ValueTask<TimeSpan?> RunRoundAsync()
    {
        (List<WaitingConsumer> batch, WaitingConsumer[] expired) = await BeginRoundAsync().InPlace();
        if (batch.Count == 0)
            return IdleTimeout;
        _lastUsedAt = Context.TimeProvider.GetTimestamp();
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
