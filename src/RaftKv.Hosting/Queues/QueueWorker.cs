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
    IKeyValueStore store, string queueName, JsonTypeInfo<T> itemTypeInfo, QueueHandlerOptions options,
    Func<QueueDelivery<T>, CancellationToken, Task> handler,
    ILogger logger)
{
    private const int CommitAttemptsMax = 10;
    private const string ShutdownReason = "The last attempt did not finish: its replica was shut down.";

    private readonly TakeOptions _takeOptions = options.ToTakeOptions();
    private readonly TimeSpan _retryInterval = TimeSpan.FromSeconds(1);
    private readonly StartupGracePeriod _startupGrace = new(StoreEnvironment.TimeProviderOf(store));
    private string? _lastLoggedError;

    /// <summary>The name under which operators see this replica's running items.</summary>
    public string ReplicaName { get; init; } = "replica";

    public QueueHandlerSupervisor Supervisor { get; init; } = new(queueName, options.Timeout, StoreEnvironment.TimeProviderOf(store), logger);

    /// <param name="stoppingToken">Stops the taking of items. The task completes when the items in progress are done.</param>
    /// <param name="abortToken">Releases the items in progress, which cancels their handlers.</param>
    public async Task RunAsync(CancellationToken stoppingToken, CancellationToken abortToken)
    {
        TraceSuppressor.Suppress();
        QueueConsumer consumer = store.Queues.CreateConsumer(queueName, new QueueHandlerPolicy(StoreEnvironment.TimeProviderOf(store))
        {
            Options = _takeOptions,
            ReplicaName = ReplicaName,
            AttemptTimeout = options.Timeout,
            OnDeadLettered = (id, record) => QueueLog.Exhausted(logger, id, queueName, record.Count, record.Reason),
        });
        using CancellationTokenRegistration stopRegistration = stoppingToken.Register(consumer.Dispatcher.StopWhenIdle);
        Task dispatchTask = consumer.Dispatcher.RunAsync();
        await Task.WhenAll(
            Enumerable.Range(0, options.ConcurrencyMax).Select(_ => ConsumeAsync(consumer, stoppingToken, abortToken))).ConfigureAwait(false);
        // Without a quorum, the dispatcher's last request must not hold up the shutdown. Its keys then expire.
        await Task.WhenAny(dispatchTask, DelayRetryAsync()).ConfigureAwait(false);
    }

    private async Task ConsumeAsync(QueueConsumer consumer, CancellationToken stoppingToken, CancellationToken abortToken)
    {
        Task<QueueItem?>? nextItemTask = null;
        Action startTakingNextItem = () => nextItemTask ??= TakeNextItemAsync(consumer, stoppingToken);
        while (nextItemTask is not null || !stoppingToken.IsCancellationRequested)
        {
            try
            {
                startTakingNextItem();
                if (await Interlocked.Exchange(ref nextItemTask, null)!.ConfigureAwait(false) is not { } item)
                    return;
                Volatile.Write(ref _lastLoggedError, null);
                await ProcessAsync(consumer, item, startTakingNextItem, stoppingToken, abortToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested && nextItemTask is null)
            {
                return;
            }
            catch (Exception failure)
            {
                if (!_startupGrace.Excuses(failure) && Interlocked.Exchange(ref _lastLoggedError, failure.Message) != failure.Message)
                    QueueLog.Unavailable(logger, queueName, failure.Message);
                await DelayRetryAsync().WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // Returns null if the dispatcher has stopped.
    private async Task<QueueItem?> TakeNextItemAsync(QueueConsumer consumer, CancellationToken stoppingToken)
    {
        // The call can begin inside the span of the previous item.
        TraceSuppressor.Suppress();
        return (await consumer.TakeAsync(
            _takeOptions, new WaitDeadline(StoreEnvironment.TimeProviderOf(store), _takeOptions.WaitTimeout), stoppingToken).InPlace()).Item;
    }

    private async Task ProcessAsync(
        QueueConsumer consumer, QueueItem item, Action startTakingNextItem, CancellationToken stoppingToken, CancellationToken abortToken)
    {
        // The release does not wait for the handler, so another replica gets the item even if the handler ignores its token.
        Task releaseTask = Task.CompletedTask;
        CancellationTokenRegistration abortRegistration = abortToken.Register(() => releaseTask = ReleaseAtShutdownAsync(item));
        try
        {
            if (stoppingToken.IsCancellationRequested || !item.IsHeld)
                await item.RequeueUnprocessedAsync().ConfigureAwait(false);
            else if (item.FollowsUnfinishedAttempt)
                await DelayItemAfterCrashAsync(item).ConfigureAwait(false);
            else if (DeserializeOrGetError(item, out T value) is not { } deserializeError)
                await RunAttemptAsync(item, value, startTakingNextItem).ConfigureAwait(false);
            else if (await consumer.TryRequeueUnreadableItemAsync(item).ConfigureAwait(false))
                QueueLog.Unreadable(logger, item.Id, queueName, deserializeError.Message);
            else
                await RetryOrDeadLetterAsync(item, deserializeError).ConfigureAwait(false);
        }
        catch (Exception) when (!item.IsHeld && item.WaitEntry.Lease.IsSurelyUnexpired && !abortToken.IsCancellationRequested)
        {
            // The claim has not expired, so someone has deleted it on purpose.
            QueueLog.Canceled(logger, item.Id, queueName, item.Attempt);
        }
        catch (Exception failure) when (!item.IsHeld)
        {
            QueueLog.Interrupted(logger, item.Id, queueName, item.Attempt, failure);
        }
        finally
        {
            await abortRegistration.DisposeAsync().ConfigureAwait(false);
            await releaseTask.ConfigureAwait(false);
            await item.DisposeAsync().ConfigureAwait(false);
        }
    }

    // The reason tells the next handler that no process has crashed, so that it does not delay the item.
    private async Task ReleaseAtShutdownAsync(QueueItem item)
    {
        item.WaitEntry.Lease.CancelLostTokens();
        try
        {
            await item.AbandonAsync(reason: ShutdownReason).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is RaftKvException or ObjectDisposedException)
        {
            QueueLog.Interrupted(logger, item.Id, queueName, item.Attempt, failure);
            await item.DisposeAsync().ConfigureAwait(false);
        }
    }

    private ValueTask DelayItemAfterCrashAsync(QueueItem item)
    {
        TimeSpan delay = options.DelayAfterCrash(item.Attempt - 1);
        QueueLog.Unfinished(logger, item.Id, queueName, item.Attempt - 1, delay);
        return item.RequeueUnprocessedAsync(delay, DeliveryAttemptRecord.UnfinishedAttemptReason);
    }

    // Returns the failure, which can be any exception of a converter or a constructor.
    private Exception? DeserializeOrGetError(QueueItem item, out T value)
    {
        try
        {
            value = JsonSerializer.Deserialize(item.Value.Span, itemTypeInfo) ?? throw new JsonException("The item is the JSON value null.");
            return null;
        }
        catch (Exception failure)
        {
            value = default!;
            return failure;
        }
    }

    private async Task RunAttemptAsync(QueueItem item, T value, Action startTakingNextItem)
    {
        Activity.Current = null;
        using Activity? span = QueueTracing.StartProcessSpan(queueName, item);
        try
        {
            Task completionTask = CompleteItemAsync(item, await RunHandlerAsync(item, value).ConfigureAwait(false));
            // The next claim is sent together with the completion, so that they share a round trip and a flush.
            startTakingNextItem();
            await completionTask.ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            QueueTracing.RecordFailure(span, failure);
            if (!item.IsHeld)
                throw;
            await RetryOrDeadLetterAsync(item, failure).ConfigureAwait(false);
        }
    }

    private async Task<Transaction> RunHandlerAsync(QueueItem item, T value)
    {
        QueueDelivery<T> delivery = new(item, value);
        await Supervisor.RunAsync(item, cancellationToken => handler(delivery, cancellationToken)).ConfigureAwait(false);
        return delivery.CompletionWrites.SealAndCombine();
    }

    // Only the holder can complete an item, and only once, so a commit with an unknown outcome can be sent again.
    private async Task CompleteItemAsync(QueueItem item, Transaction writes)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                if (await item.TryCompleteAsync(writes, CancellationToken.None).ConfigureAwait(false))
                    return;
                throw new InvalidOperationException("A condition of the transaction passed to CommitOnCompletion is false, so nothing was written.");
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsTransient(store, failure) && item.IsHeld
                && attempt < CommitAttemptsMax)
            {
                await DelayRetryAsync().ConfigureAwait(false);
            }
        }
    }

    private async Task RetryOrDeadLetterAsync(QueueItem item, Exception failure)
    {
        TimeSpan delay = options.DelayAfterFailure(item.Attempt);
        if (item.IsLastAttempt)
            QueueLog.DeadLettered(logger, item.Id, queueName, item.Attempt, failure);
        else
            QueueLog.Failed(logger, item.Id, queueName, item.Attempt, delay, failure);
        await item.AbandonAsync(delay, $"{failure.GetType().Name}: {failure.Message}", CancellationToken.None).ConfigureAwait(false);
    }

    private Task DelayRetryAsync() => Task.Delay(_retryInterval, StoreEnvironment.TimeProviderOf(store), CancellationToken.None);
}
