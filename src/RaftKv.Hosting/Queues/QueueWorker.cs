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
    private readonly TakeOptions _takeOptions = options.ToTakeOptions();
    private readonly TimeProvider _clock = StoreContext.Of(store).Clock;

    /// <summary>The name under which operators see this replica's running items.</summary>
    public string ReplicaName { get; init; } = "replica";

    public QueueHandlerMonitor Monitor { get; init; } = new(store, queueName, options, StoreContext.Of(store).Clock, logger);

    /// <param name="stoppingToken">Stops the taking of items. The task completes when the items in progress are done.</param>
    /// <param name="abortToken">Releases the items in progress, which cancels their handlers.</param>
    public async Task RunAsync(CancellationToken stoppingToken, CancellationToken abortToken)
    {
        Monitor.Probe = CoordinationServices.GetOrCreateFor(store).Probes.Current;
        QueueConsumerOptions consumerOptions = new(
            ReplicaName, options.Timeout, options.DelayAfterCrash, Observer: Monitor, ReadsTraceContext: true, options.AttemptsMax);
        QueueConsumer consumer = store.Queues.CreateConsumer(queueName, consumerOptions, _takeOptions.TimeToLive);
        TraceSuppressor.Suppress();
        using CancellationTokenRegistration stopRegistration = stoppingToken.Register(consumer.Dispatcher.StopWhenIdle);
        Task dispatchTask = consumer.Dispatcher.RunAsync();
        await Task.WhenAll(
            Enumerable.Range(0, options.ConcurrencyMax).Select(_ => ConsumeAsync(consumer, stoppingToken, abortToken))).ConfigureAwait(false);
        // Without a quorum, the dispatcher's last request must not hold up the shutdown. Its keys then expire.
        await Task.WhenAny(dispatchTask, Task.Delay(StoreProbe.RetryInterval, _clock, CancellationToken.None)).ConfigureAwait(false);
    }

    private async Task ConsumeAsync(QueueConsumer consumer, CancellationToken stoppingToken, CancellationToken abortToken)
    {
        QueueHandlerSlot slot = new(consumer, _takeOptions, isOnlySlot: options.ConcurrencyMax == 1, stoppingToken);
        for (RetryBackoff backoff = new(_clock); slot.HasRequestedItem || !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                if (await slot.TakeAsync().ConfigureAwait(false) is { } item)
                    await ProcessAsync(consumer, item, slot, stoppingToken, abortToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested && !slot.HasRequestedItem)
            {
                return;
            }
            catch (Exception failure)
            {
                Monitor.LogStoreFailure(failure);
                await backoff.DelayAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task ProcessAsync(
        QueueConsumer consumer, QueueItem item, QueueHandlerSlot slot, CancellationToken stoppingToken, CancellationToken abortToken)
    {
        // The release does not wait for the handler, so another replica gets the item even if the handler ignores its token.
        Task releaseTask = Task.CompletedTask;
        CancellationTokenRegistration abortRegistration = abortToken.Register(() => releaseTask = ReleaseAtShutdownAsync(item));
        try
        {
            if (stoppingToken.IsCancellationRequested || !item.IsHeld)
                return;
            AttemptOutcome outcome;
            if (DeserializeOrGetError(item, out T value) is not { } deserializeError)
                outcome = await RunAttemptAsync(item, value, slot, stoppingToken).ConfigureAwait(false);
            else if (!await consumer.TryRequeueUnreadableItemAsync(item).ConfigureAwait(false))
                outcome = AttemptOutcome.Failed(deserializeError, span: null);
            else
            {
                QueueLog.Unreadable(logger, item.Id, queueName, deserializeError.Message);
                return;
            }
            if (outcome.Counts)
                await RetryOrDeadLetterAsync(item, outcome).ConfigureAwait(false);
            else if (outcome.Failure is not null)
                LogInterruption(item, outcome.FailureToLog, abortToken);
        }
        catch (Exception failure)
            when (!item.IsHeld || TransientFailureClassifier.IsOutage(failure) || TransientFailureClassifier.IsDecoratorFailure(failure))
        {
            LogInterruption(item, failure, abortToken);
        }
        finally
        {
            await abortRegistration.DisposeAsync().ConfigureAwait(false);
            await releaseTask.ConfigureAwait(false);
            // An attempt without a stored outcome does not count. The next take waits for that, or it could suspect the item of a crash.
            Task resolvedTask = await item.ReleaseUncountedAsync().ConfigureAwait(false);
            await resolvedTask.WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void LogInterruption(QueueItem item, Exception? failure, CancellationToken abortToken)
    {
        // The release at a shutdown has logged the interruption.
        if (failure is null && item.WaitEntry.Lease.EndReason == HoldEndReason.Stopping)
            return;
        // If a claim is gone although it has not expired, someone has deleted it on purpose.
        if (!item.IsHeld && !item.WaitEntry.MayHaveExpired && !abortToken.IsCancellationRequested)
            QueueLog.Canceled(logger, item.Id, queueName, item.Attempt);
        else
            QueueLog.Interrupted(logger, item.Id, queueName, item.Attempt, failure);
    }

    // The process is about to end, and an attempt that it has not taken back by then counts as a crash.
    private async Task ReleaseAtShutdownAsync(QueueItem item)
    {
        if (item.IsHeld)
            QueueLog.Interrupted(logger, item.Id, queueName, item.Attempt, failure: null);
        item.WaitEntry.NotifyStopping();
        Task resolvedTask = await item.ReleaseUncountedAsync().ConfigureAwait(false);
        await resolvedTask.ConfigureAwait(false);
    }

    private JsonException? DeserializeOrGetError(QueueItem item, out T value)
    {
        string fault = "it is null.";
        try
        {
            if ((value = JsonValueDeserializer.Deserialize(item.Value, itemTypeInfo, out _)!) is not null)
                return null;
        }
        catch (Exception failure)
        {
            // The exception is not passed on, because its message and its JSON path can quote the item.
            fault = failure is JsonException error
                ? JsonValueDeserializer.DescribeFault(error, item.Value.Span, itemTypeInfo)
                : $"deserializing it throws {failure.GetType().Name}.";
        }
        value = default!;
        return new JsonException($"The item cannot be read as {typeof(T).Name}: {fault} Compare its value with that type.");
    }

    private async Task<AttemptOutcome> RunAttemptAsync(QueueItem item, T value, QueueHandlerSlot slot, CancellationToken stoppingToken)
    {
        GuardedActivity.Current = null;
        using GuardedActivity? span = QueueTracing.StartProcessSpan(queueName, item);
        QueueDelivery<T> delivery = new(item, value);
        long startedAt = 0;
        SupervisedAttempt attempt = new()
        {
            WorkId = item.Id,
            Hold = item.WaitEntry,
            Call = cancellationToken =>
            {
                startedAt = _clock.GetTimestamp();
                return handler(delivery, cancellationToken);
            },
            Writes = delivery.CompletionWrites,
            TryComplete = writes => TryCompleteAsync(item, writes, slot, startedAt, delivery.Outcome),
            // An expired lease says nothing about the handler, so the concurrency limit still applies to it.
            GracePeriodAfterLoss = () => item.WaitEntry.MayHaveExpired ? Timeout.InfiniteTimeSpan : AttemptSupervisor.CancellationGracePeriod,
            OnAbandoned = _ => QueueLog.Detached(logger, item.Id, queueName),
            Span = span?.Activity,
        };
        AttemptOutcome outcome = await Monitor.Supervisor.RunAsync(attempt, Monitor.Probe!, Monitor.LogOutage, stoppingToken).ConfigureAwait(false);
        // Like QueueItem.Lost, the token is canceled whenever the item is no longer held.
        attempt.Cancel();
        return outcome;
    }

    // A handler that returns because it has lost its item may have done only part of its work.
    private Task<bool> TryCompleteAsync(QueueItem item, Transaction writes, QueueHandlerSlot slot, long startedAt, QueueItemReturn? outcome) =>
        !item.IsHeld ? throw new AttemptSupervisor.AttemptFencedException()
        : outcome is null ? slot.TryCompleteAsync(item, writes, _clock.GetElapsedTime(startedAt))
        : TryReturnAsync(item, writes, slot, outcome);

    private async Task<bool> TryReturnAsync(QueueItem item, Transaction writes, QueueHandlerSlot slot, QueueItemReturn outcome)
    {
        if (!await slot.TryReturnAsync(item, outcome, writes).ConfigureAwait(false))
            return false;
        if (outcome.MakesDeadLetter(item))
            QueueLog.Exhausted(logger, item.Id, queueName, item.Attempt, outcome.Reason);
        else
            QueueLog.Postponed(logger, item.Id, queueName, outcome.Delay!.Value);
        return true;
    }

    private async Task RetryOrDeadLetterAsync(QueueItem item, AttemptOutcome outcome)
    {
        TimeSpan delay = options.DelayAfterFailure(item.Attempt, StoreContext.Of(store).NextRandom());
        if (item.IsLastAttempt)
            QueueLog.DeadLettered(logger, item.Id, queueName, item.Attempt, outcome.Failure!);
        else
            QueueLog.Failed(logger, item.Id, queueName, item.Attempt, delay, outcome.Failure!);
        await item.AbandonAsync(delay, outcome.Reason, CancellationToken.None).ConfigureAwait(false);
    }
}
