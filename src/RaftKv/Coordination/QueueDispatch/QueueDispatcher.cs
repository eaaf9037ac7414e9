using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;
using RaftKv.Watch;
using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>The loop that claims a queue's items for the waiting consumers of one process (docs/internals/queues.md).</summary>
[SuppressMessage("Design", "CA1001", Justification = "The loop disposes of the view when it ends.")]
internal sealed class QueueDispatcher
{
    private const int ClaimBatchSizeMax = 32;

    // This many of the waiting processes race for the first item. So one or two crashed processes delay nothing.
    private const int CompetingProcessesMax = 3;

    private static readonly TimeSpan UnclaimedItemTakeoverDelay = TimeSpan.FromMilliseconds(125);

    // If the watch is further behind, the queue is read again.
    private static readonly TimeSpan WatchLagMax = TimeSpan.FromMilliseconds(250);

    // How long the view is kept without consumers, so that a consumer that polls does not read all delayed items each time.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly QueueContext _context;
    private readonly QueueKeyLayout _keyLayout;
    private readonly QueueHandlerPolicy? _policy;
    private readonly WakeSignal _wakeSignal;
    private readonly QueueHeadView _view;
    private readonly QueueItemClaimer _claimer;
    private readonly ConsumerClocks _clocks;
    private readonly DelayedItemReleaser _delayedItemReleaser;
    private readonly ConsumerPresenceKey _waiterPresenceKey;
    private readonly ConsumerPresenceKey _handlerPresenceKey;
    private readonly ConcurrentQueue<string> _returnedItemIds = new();
    private readonly TaskCompletionSource _stopSignal = new();
    private int _claimBatchSizeMax = ClaimBatchSizeMax;
    private long _lastUsedAt;
    private (string? Id, long Since) _firstReadyItem;
    private bool _isViewStale;

    /// <param name="context">The store.</param>
    /// <param name="keyLayout">The queue.</param>
    /// <param name="policy">A hosted handler's policy, with which the loop runs until it is stopped. Otherwise the loop ends when idle.</param>
    public QueueDispatcher(QueueContext context, QueueKeyLayout keyLayout, QueueHandlerPolicy? policy)
    {
        (_context, _keyLayout, _policy, _lastUsedAt) = (context, keyLayout, policy, context.TimeProvider.GetTimestamp());
        _wakeSignal = new WakeSignal(context.Store, context.TimeProvider);
        _view = new QueueHeadView(context.Store, keyLayout, _wakeSignal.Set, OnConsumerChanged);
        Resolver = new UnfinishedAttemptResolver(context, keyLayout, OnItemReturned)
        {
            OnUncounting = policy is null ? null : policy.Observer.OnUncounting,
        };
        _claimer = new QueueItemClaimer(context, keyLayout, _view, Resolver, policy);
        _waiterPresenceKey = new ConsumerPresenceKey(context, keyLayout.WaitingProcessKeys, publishesClock: policy is null, _wakeSignal.Set);
        _handlerPresenceKey = new ConsumerPresenceKey(context, keyLayout.HandlerPresenceKeys, publishesClock: true, _wakeSignal.Set);
        _clocks = new ConsumerClocks(context, keyLayout, policy is null ? _waiterPresenceKey : _handlerPresenceKey, isHandler: policy is not null);
        _delayedItemReleaser = new DelayedItemReleaser(context, keyLayout, _view, _clocks);
        Consumers = new ConsumerWaitList(context.Store, _wakeSignal.Set);
    }

    public ConsumerWaitList Consumers { get; }

    /// <summary>The ID under which a hosted handler is registered.</summary>
    public string HandlerId => _handlerPresenceKey.Id;

    public UnfinishedAttemptResolver Resolver { get; }

    private bool IsStopping => _stopSignal.Task.IsCompleted;

    /// <summary>Called when this process has made an item ready, so that its next claim does not pass over that item.</summary>
    public void OnItemReturned(string id)
    {
        _returnedItemIds.Enqueue(id);
        _wakeSignal.Set();
    }

    /// <summary>Reads the queue again before the next claim.</summary>
    public void InvalidateView() => Volatile.Write(ref _isViewStale, true);

    public void Wake() => _wakeSignal.Set();

    /// <summary>Ends the loop as soon as no consumer waits.</summary>
    public void StopWhenIdle()
    {
        InlineCompletionRunner.RunAsLibraryThread(_context.Store, () => _stopSignal.TrySetResult());
        _wakeSignal.Set();
    }

    /// <summary>Runs the loop. It does not fail, because it passes every failure to the waiting consumers, or to the policy's observer.</summary>
    public async Task RunAsync()
    {
        StoreEnvironment.EnterSharingScope(_context.Store);
        TraceSuppressor.Suppress();
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        bool hasFailed = false;
        while (!((IsStopping || (_policy is null && _context.TimeProvider.GetElapsedTime(_lastUsedAt) >= IdleTimeout))
            && Consumers.TryCloseIfEmpty()))
        {
            TimeSpan? pause = TimeSpan.Zero;
            try
            {
                pause = await DispatchOnceAsync().InPlace();
                if (hasFailed)
                    _policy?.Observer.OnStoreFailure(null);
                hasFailed = false;
            }
            catch (InvalidRequestException tooLargeError)
                when (tooLargeError.Error is RequestError.TooManyOperations or RequestError.RequestTooLarge && _claimBatchSizeMax > 1)
            {
                // The store has lower limits than the defaults.
                _claimBatchSizeMax /= 2;
            }
            catch (Exception failure) when (_policy is not null && !IsStopping)
            {
                hasFailed = true;
                await _context.Probe.WaitUntilAvailableAsync(
                    _keyLayout.PausedKey, StoreProbe.RetryInterval, () => _policy.Observer.OnStoreFailure(failure), _stopSignal.Task).InPlace();
            }
            catch (Exception failure)
            {
                Consumers.FailAll(failure);
                // Without a consumer or a view, there is nothing to keep. This also ends the loop of a store that was closed.
                if (_view.SyncedRevision == 0 && Consumers.TryCloseIfEmpty())
                    break;
                await PauseAfterFailureAsync().InPlace();
            }
            if (pause != TimeSpan.Zero)
                await _wakeSignal.WaitAsync(pause).InPlace();
        }
        _view.Dispose();
        _claimer.ReturnLeasesToPool();
        // A key that cannot be deleted ends with its lease.
        Task deleteTask = Task.WhenAll(_waiterPresenceKey.DeleteAsync().AsTaskInPlace(), _handlerPresenceKey.DeleteAsync().AsTaskInPlace());
        _ = (await deleteTask.WhenEnded().InPlace()).Exception;
    }

    private static TimeSpan? ShorterOf(TimeSpan? first, TimeSpan? second) => first is null || second < first ? second : first;

    private void OnConsumerChanged(WatchEvent change)
    {
        _waiterPresenceKey.UpdateOlderConsumerCount(change);
        _clocks.OnConsumerChanged(change);
        if (change.Current is null && _keyLayout.HandlerPresenceKeys.FindId(change.Key.Span) is not null)
            _policy?.OnHandlerLeft();
    }

    // Only a new consumer ends the pause early, because the failure itself may have set the signal.
    private async ValueTask PauseAfterFailureAsync()
    {
        for (WaitDeadline pauseDeadline = new(_context.TimeProvider, StoreProbe.RetryInterval); !IsStopping && Consumers.Count == 0
            && pauseDeadline.Remaining is { Ticks: > 0 } remainingTime;)
            await _wakeSignal.WaitAsync(remainingTime).InPlace();
    }

    // Returns how long to wait for a signal: zero to continue immediately, or null for no limit.
    private async ValueTask<TimeSpan?> DispatchOnceAsync()
    {
        List<WaitingConsumer> consumerBatch = Consumers.PeekOldestWithSameOptions(_claimBatchSizeMax);
        WaitingConsumer[] expiredConsumers = Consumers.TimedOutConsumers;
        // This comes after the consumers are read, so that the view has whatever they did before they began to wait.
        UpdateView();
        if (consumerBatch.Count == 0)
        {
            _claimer.ReturnLeasesToPool();
            await _waiterPresenceKey.DeleteAsync().InPlace();
            if (_policy is null)
                return IdleTimeout;
        }
        _lastUsedAt = _context.TimeProvider.GetTimestamp();
        TimeSpan timeToLive = _policy?.Options.TimeToLive ?? consumerBatch[0].ClaimOptions.TimeToLive;
        TimeSpan? timeUntilSkipsEnd = _policy?.ExpireUnreadableItemSkips();
        (List<ReadyQueueItem> items, TimeSpan? timeUntilTakeover) = await SelectCandidatesAsync(
            consumerBatch.Count, mayYieldToOlderWaiters: expiredConsumers.Length == 0).InPlace();
        await _clocks.MaintainAsync(timeToLive, _view.SyncedRevision).InPlace();
        bool hasReleasedDelayedItems = await _delayedItemReleaser.ReleaseDueItemsAsync(
            timeToLive, _claimBatchSizeMax, ignoresCheckInterval: expiredConsumers.Length > 0).InPlace();
        if (hasReleasedDelayedItems)
            (items, timeUntilTakeover) = await SelectCandidatesAsync(
                consumerBatch.Count, mayYieldToOlderWaiters: expiredConsumers.Length == 0).InPlace();

        if (consumerBatch.Count > 0 && items.Count > 0)
            await ClaimAsync(consumerBatch, items).InPlace();
        else if (hasReleasedDelayedItems)
            return TimeSpan.Zero;
        else if (expiredConsumers.Length > 0)
            await TimeOutConsumersAsync(expiredConsumers).InPlace();
        else if (!_waiterPresenceKey.Exists && consumerBatch.Exists(static consumer => !consumer.IsPolling))
            await _waiterPresenceKey.WriteAsync(timeToLive, _view.SyncedRevision).InPlace();
        else
        {
            _claimer.ReturnLeasesToPool();
            return ShorterOf(ShorterOf(timeUntilSkipsEnd, timeUntilTakeover), _delayedItemReleaser.TimeUntilNextCheck);
        }
        return TimeSpan.Zero;
    }

    private void UpdateView()
    {
        if (Interlocked.Exchange(ref _isViewStale, false))
            _view.Reset();
        _view.ApplyWatchedChanges();
        while (_returnedItemIds.TryDequeue(out string? id))
            _view.MarkForReading(id);
    }

    // A process leaves one item to each process that has waited longer, so that a new item does not cost a transaction in every process. If the first
    // item stays ready, those processes may have crashed. Each further UnclaimedItemTakeoverDelay then doubles the number of processes that try that
    // item.
    private async ValueTask<(List<ReadyQueueItem> Items, TimeSpan? StallEnd)> SelectCandidatesAsync(int consumerCount, bool mayYieldToOlderWaiters)
    {
        int olderWaiterCount = mayYieldToOlderWaiters && _waiterPresenceKey.Exists && _waiterPresenceKey.OlderConsumerCount >= CompetingProcessesMax
            ? (int)_waiterPresenceKey.OlderConsumerCount
            : 0;
        int candidateCount = Math.Max(1, consumerCount * Math.Min(_claimer.CandidatesPerConsumer, _claimBatchSizeMax));
        List<ReadyQueueItem> items = await _view.FindReadyItemsAsync(
            olderWaiterCount + candidateCount, _claimBatchSizeMax, _policy is null ? null : _policy.Accepts).InPlace();
        if (_view.IsQueuePaused || items.Count == 0)
            return ([], null);
        if (_policy is not null && items.Find(QueueHandlerPolicy.MayHaveCausedCrash) is { } crashSuspectItem)
            items.RemoveAll(item => item != crashSuspectItem && QueueHandlerPolicy.MayHaveCausedCrash(item));
        if (olderWaiterCount == 0)
            return (items, null);
        if (_firstReadyItem.Id != items[0].Id)
            _firstReadyItem = (items[0].Id, _context.TimeProvider.GetTimestamp());
        TimeSpan remainingTime =
            (UnclaimedItemTakeoverDelay * BitOperations.Log2((uint)olderWaiterCount)) - _context.TimeProvider.GetElapsedTime(_firstReadyItem.Since);
        return remainingTime > TimeSpan.Zero ? ([.. items.Skip(olderWaiterCount)], remainingTime) : ([.. items.Take(candidateCount)], null);
    }

    private async ValueTask ClaimAsync(List<WaitingConsumer> consumerBatch, List<ReadyQueueItem> items)
    {
        (TimeSpan timeToLive, int? attemptsMax) = consumerBatch[0].ClaimOptions;
        if (items.FindAll(item => _claimer.MustSetAside(item, attemptsMax)) is [_, ..] undeliverableItems)
        {
            await Task.WhenAll(undeliverableItems.Select(item => _claimer.SetAsideAsync(item, attemptsMax))).InPlace();
            undeliverableItems.ForEach(item => _view.ItemIndex.AddOrReplace(new ReadyQueueItem(item.Id, Attempts: null)));
            return;
        }
        consumerBatch = consumerBatch.Count > items.Count ? consumerBatch[..items.Count] : consumerBatch;
        await _claimer.ReserveLeasesAsync(consumerBatch.Count, timeToLive).InPlace();
        List<ClaimedItem>? claimedItems = null;
        Consumers.BeginClaim(consumerBatch);
        try
        {
            if (consumerBatch.Count == 0)
                return;
            ConsumerPresenceKey? presenceKeyToDelete = _waiterPresenceKey.Exists && consumerBatch.Count == Consumers.Count
                ? _waiterPresenceKey
                : null;
            claimedItems = await _claimer.ClaimAsync(
                items[..Math.Min(items.Count, consumerBatch.Count * _claimer.CandidatesPerConsumer)], consumerBatch.Count,
                presenceKeyToDelete).InPlace();
            if (_policy is not null)
                claimedItems?.ForEach(_policy.TrackClaimIfCrashSuspect);
        }
        finally
        {
            Consumers.EndClaim(consumerBatch, claimedItems ?? []);
        }
        if (claimedItems is null)
            _view.Reset();
        else if (_claimer.IsHighlyContended)
        {
            // The view has missed many claims. The write also gives this process a rank, which spreads a crowd over different items.
            await _waiterPresenceKey.WriteAsync(timeToLive, _view.SyncedRevision).InPlace();
            await CatchUpViewAsync(_waiterPresenceKey.LastWriteRevision).InPlace();
        }
    }

    // A consumer gets null only if no item was ready at some time after its timeout.
    private async ValueTask TimeOutConsumersAsync(WaitingConsumer[] expiredConsumers)
    {
        WaitingConsumer[] caughtUpConsumers = Array.FindAll(expiredConsumers, static consumer => consumer.HasViewCaughtUpSinceTimeout);
        if (caughtUpConsumers.Length == 0)
        {
            if (await FindRevisionWithUnclaimedItemAsync().InPlace() is { } revision && _view.SyncedRevision < revision)
            {
                await CatchUpViewAsync(_view.SyncedRevision + 1).InPlace();
                bool hasCaughtUp = _view.SyncedRevision == 0 || _view.SyncedRevision >= revision;
                Array.ForEach(expiredConsumers, consumer => consumer.HasViewCaughtUpSinceTimeout = hasCaughtUp);
                return;
            }
            caughtUpConsumers = expiredConsumers;
        }
        if (caughtUpConsumers.Length == Consumers.Count)
            await _waiterPresenceKey.DeleteAsync().InPlace();
        Array.ForEach(caughtUpConsumers, consumer => Consumers.Complete(consumer, claimedItem: null));
    }

    // A watch does not report that nothing has changed. The counts show whether it may have an item to report.
    private async ValueTask<long?> FindRevisionWithUnclaimedItemAsync()
    {
        RangeOptions countOnlyOptions = new() { CountOnly = true };
        KeyRange[] ranges = [_keyLayout.Items.AllKeys, _keyLayout.Claims.AllKeys, _keyLayout.PausedKey];
        TransactionResult result = await _context.Store.TransactAsync(
            Transaction.Always([.. ranges.Select(range => Operation.Range(range, countOnlyOptions))])).InPlace();
        long[] counts = [.. result.Results.Select(static count => ((RangeResult)count).Count)];
        return counts[0] > counts[1] && counts[2] == 0 ? result.Revision : null;
    }

    // Returns when the view has reached the revision, or has been discarded.
    private async ValueTask CatchUpViewAsync(long revision)
    {
        WaitDeadline deadline = new(_context.TimeProvider, WatchLagMax);
        for (_view.ApplyWatchedChanges(); _view.SyncedRevision != 0 && _view.SyncedRevision < revision; _view.ApplyWatchedChanges())
        {
            if (deadline.Remaining is { Ticks: > 0 } remainingTime)
                await _wakeSignal.WaitAsync(remainingTime).InPlace();
            else
                _view.Reset();
        }
        // The waits may have consumed a consumer's signal.
        _wakeSignal.Set();
    }
}
