using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Queues;

/// <summary>Takes a queue's items, runs the handler, and stores the outcome. No failure of the handler or the store ends it.</summary>
internal sealed class QueueWorker<T>(
    IKeyValueStore store, string name, JsonTypeInfo<T> type, QueueHandlerOptions options, Func<QueueDelivery<T>, CancellationToken, Task> handle,
    ILogger logger)
{
    private const int CommitAttemptsMax = 10;

    private readonly TimeSpan _retryInterval = TimeSpan.FromSeconds(1);
    private string? _problem;

    /// <param name="stopping">Stops the taking of items. The task completes when the items in progress are done.</param>
    /// <param name="aborting">Releases the items in progress, which cancels their handlers.</param>
    public Task RunAsync(CancellationToken stopping, CancellationToken aborting) =>
        Task.WhenAll(Enumerable.Range(0, options.ConcurrencyMax).Select(_ => ConsumeAsync(stopping, aborting)));

    private async Task ConsumeAsync(CancellationToken stopping, CancellationToken aborting)
    {
        BackgroundTrace.Suppress();
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                QueueItem item = (await store.Queues.TakeAsync(name, options.ForTaking(), stopping).ConfigureAwait(false))!;
                Volatile.Write(ref _problem, null);
                await ProcessAsync(item, aborting).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure)
            {
                if (Interlocked.Exchange(ref _problem, failure.Message) != failure.Message)
                    QueueLog.Unavailable(logger, name, failure.Message);
                await PauseAsync().WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task ProcessAsync(QueueItem item, CancellationToken aborting)
    {
        // The release does not wait for the handler, so another replica gets the item even if the handler ignores its token.
        Task released = Task.CompletedTask;
        CancellationTokenRegistration abort = aborting.Register(() => released = item.DisposeAsync().AsTask());
        try
        {
            await CompleteAsync(item, await HandleAsync(item).ConfigureAwait(false)).ConfigureAwait(false);
        }
        catch (Exception failure) when (!item.IsHeld)
        {
            QueueLog.Interrupted(logger, name, item.Attempt, failure);
        }
        catch (Exception failure)
        {
            await AbandonAsync(item, failure).ConfigureAwait(false);
        }
        finally
        {
            await abort.DisposeAsync().ConfigureAwait(false);
            await released.ConfigureAwait(false);
            await item.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task<Transaction> HandleAsync(QueueItem item)
    {
        Activity.Current = null;
        T value = JsonSerializer.Deserialize(item.Value.Span, type) ?? throw new JsonException("The item is the JSON value null.");
        QueueDelivery<T> delivery = new(item, value);
        await handle(delivery, item.Lost).ConfigureAwait(false);
        return delivery.Writes.End();
    }

    // Only the holder can complete an item, and only once, so a commit with an unknown outcome can be sent again.
    private async Task CompleteAsync(QueueItem item, Transaction writes)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                if (await item.TryCompleteAsync(writes, CancellationToken.None).ConfigureAwait(false))
                    return;
                throw new InvalidOperationException("A condition of the transaction passed to CommitOnCompletion is false, so nothing was written.");
            }
            catch (RaftKvException failure) when (TransientFailures.IsPassing(store, failure) && item.IsHeld && attempt < CommitAttemptsMax)
            {
                await PauseAsync().ConfigureAwait(false);
            }
        }
    }

    private async Task AbandonAsync(QueueItem item, Exception failure)
    {
        TimeSpan delay = options.DelayAfter(item.Attempt);
        if (item.IsLastAttempt)
            QueueLog.DeadLettered(logger, name, item.Attempt, failure);
        else
            QueueLog.Failed(logger, name, item.Attempt, delay, failure);
        await item.AbandonAsync(delay, $"{failure.GetType().Name}: {failure.Message}", CancellationToken.None).ConfigureAwait(false);
    }

    private Task PauseAsync() => Task.Delay(_retryInterval, StoreEnvironment.TimeOf(store), CancellationToken.None);
}
