using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting.Queues;

/// <summary>Runs the handlers of one queue on this replica, enforces their timeout, and knows which of them are overdue.</summary>
internal sealed class QueueHandlerSupervisor(string queueName, TimeSpan? timeout, TimeProvider clock, ILogger logger)
{
    /// <summary>How long a canceled handler may take to return. After that, it no longer counts toward the concurrency limit.</summary>
    public static readonly TimeSpan CancellationGracePeriod = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<QueueItem, long> _startTimestampByItem = new();

    /// <summary>The attempts that have run for too long, oldest first.</summary>
    public (string Id, TimeSpan Age)[] OverdueAttempts =>
        [.. _startTimestampByItem.Select(attempt => (attempt.Key.Id, Age: clock.GetElapsedTime(attempt.Value)))
        .Where(attempt => attempt.Age > (timeout ?? QueueHandlerPolicy.AttemptOverdueThreshold)).OrderByDescending(static attempt => attempt.Age)];

    /// <exception cref="TimeoutException">The timeout has passed, or the handler has ignored its cancellation.</exception>
    public async Task RunAsync(QueueItem item, Func<CancellationToken, Task> handler)
    {
        using CancellationTokenSource? timeoutSource = timeout is { } limit ? new(limit, clock) : null;
        using CancellationTokenSource? linkedSource = timeoutSource is null ? null : CancellationTokenSource.CreateLinkedTokenSource(item.Lost);
        _startTimestampByItem[item] = clock.GetTimestamp();
        try
        {
            // With a timeout, the handler starts on another thread, so that the timeout also applies if the handler blocks.
            Task handlerTask = linkedSource?.Token is { } token
                ? Scheduler.FromTimeProvider(clock).RunOnThreadPoolAsync(() => handler(token))
                : handler(item.Lost);
            if (!handlerTask.IsCompleted)
                await WaitForHandlerAsync(item, handlerTask, linkedSource, timeoutSource?.Token ?? default).ConfigureAwait(false);
            await handlerTask.ConfigureAwait(false);
            // A handler that returns because its token was canceled may have done only part of its work.
            linkedSource?.Token.ThrowIfCancellationRequested();
            // The linked source is canceled on the thread pool, so it may lag behind.
            if (linkedSource is not null)
                item.Lost.ThrowIfCancellationRequested();
        }
        catch (OperationCanceledException canceled) when (timeoutSource?.IsCancellationRequested == true)
        {
            throw new TimeoutException($"The handler did not finish within its Timeout of {timeout}.", canceled);
        }
        finally
        {
            _startTimestampByItem.TryRemove(item, out _);
        }
    }

    private async Task WaitForHandlerAsync(
        QueueItem item, Task handlerTask, CancellationTokenSource? handlerCancellation, CancellationToken timeoutToken)
    {
        HeldLease lease = item.WaitEntry.Lease;
        await handlerTask.WaitAsync(lease.InternalLostToken).WaitAsync(timeoutToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // An expired lease says nothing about the handler, so the concurrency limit still applies to it.
        if (!lease.IsSurelyUnexpired)
            await handlerTask.WaitAsync(timeoutToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (handlerTask.IsCompleted)
            return;
        _ = handlerCancellation?.CancelAsync();
        await handlerTask.WaitAsync(CancellationGracePeriod, clock, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (handlerTask.IsCompleted)
            return;
        QueueLog.Detached(logger, item.Id, queueName);
        timeoutToken.ThrowIfCancellationRequested();
        throw new TimeoutException($"The handler did not return within {CancellationGracePeriod} after its token was canceled.");
    }
}
