using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Telemetry;
using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>The loop that claims a queue's items for the waiting consumers of one process (docs/internals/queues.md).</summary>
[SuppressMessage("Design", "CA1001", Justification = "The loop disposes of the view when it ends.")]
internal abstract class QueueDispatcher
{
    private const int ClaimBatchSizeMax = 32;

    private readonly ConsumerPresence _presence;
    private readonly QueueItemClaimer _claimer;
    private readonly ClaimCandidateSelector _selector;
    private readonly DelayedItemReleaser _delayedItemReleaser;
    private readonly ConsumerTimeoutChecker _timeoutChecker;
    private readonly ConcurrentQueue<string> _returnedItemIds = new();
    private readonly TaskCompletionSource _stopSignal = new();
    private int _claimBatchSizeMax = ClaimBatchSizeMax;
    private bool _isViewStale;

    protected QueueDispatcher(QueueContext context, QueueKeyLayout keyLayout, QueueConsumerOptions options, bool isHandler)
    {
        Context = context;
        KeyLayout = keyLayout;
        Options = options;
        Filter = new QueueItemFilter(context.TimeProvider, options);
        BatchWindow = new ClaimBatchWindow(context.TimeProvider);
        WakeSignal = new WakeSignal(context.Store, context.TimeProvider);
        Consumers = new ConsumerWaitList(context.Store, WakeSignal.Set);
        _presence = new ConsumerPresence(context, keyLayout, isHandler, Filter, WakeSignal.Set);
        View = new QueueHeadView(context, keyLayout, WakeSignal, _presence.OnConsumerChanged, options.KeptItemsMax);
        Resolver = new UnfinishedAttemptResolver(context, keyLayout, OnItemReturned, (id, attempt) => options.Observer?.OnUncounting(id, attempt));
        _claimer = new QueueItemClaimer(context, keyLayout, View, Resolver, options);
        _selector = new ClaimCandidateSelector(context, View, _claimer, _presence.WaiterKey, Filter);
        _delayedItemReleaser = new DelayedItemReleaser(context, keyLayout, View, _presence.Clocks);
        _timeoutChecker = new ConsumerTimeoutChecker(context, keyLayout, View, Consumers, _presence.WaiterKey);
    }

    public ConsumerWaitList Consumers { get; }

    /// <summary>The ID under which a hosted handler is registered.</summary>
    public string HandlerId => _presence.HandlerKey.Id;

    public UnfinishedAttemptResolver Resolver { get; }

    public GroupBacklogReader Backlogs => View.Backlogs;

    public QueueContext Context { get; }

    public QueueKeyLayout KeyLayout { get; }

    public QueueConsumerOptions Options { get; }

    public QueueItemFilter Filter { get; }

    public ClaimBatchWindow BatchWindow { get; }

    public bool ExceedsLimitsIfMerged => _claimer.ExceedsLimitsIfMerged;

    /// <summary>How many ready items this process has in memory.</summary>
    public int ReadyItemCount => View.ItemIndex.ReadyItems.Count;

    protected QueueHeadView View { get; }

    protected WakeSignal WakeSignal { get; }

    protected Task Stopping => _stopSignal.Task;

    /// <summary>Whether the loop ends as soon as no consumer waits.</summary>
    protected virtual bool ShouldEnd => Stopping.IsCompleted;

    /// <summary>Called when this process has made an item ready, so that its next claim does not pass over that item.</summary>
    public void OnItemReturned(string id)
    {
        _returnedItemIds.Enqueue(id);
        WakeSignal.Set();
    }

    /// <summary>Reads the queue again before the next claim.</summary>
    public void InvalidateView() => Volatile.Write(ref _isViewStale, true);

    public void Wake() => WakeSignal.Set();

    /// <summary>Ends the loop as soon as no consumer waits.</summary>
    public void StopWhenIdle()
    {
        InlineCompletionRunner.RunAsLibraryThread(Context.Store, () => _stopSignal.TrySetResult());
        WakeSignal.Set();
    }

    /// <summary>Runs the loop. It does not fail, because it passes every failure to the waiting consumers, or to the observer.</summary>
    public async Task RunAsync()
    {
        StoreContext.EnterSharingScope(Context.Store);
        TraceSuppressor.Suppress();
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        while (!(ShouldEnd && Consumers.TryCloseIfEmpty()))
        {
            TimeSpan? pause = TimeSpan.Zero;
            try
            {
                pause = await RunRoundAsync().InPlace();
            }
            catch (InvalidRequestException error) when (OperationBatcher.IsTooLarge(error) && _claimBatchSizeMax > 1)
            {
                // The store has lower limits than the defaults.
                _claimBatchSizeMax /= 2;
            }
            catch (Exception failure)
            {
                if (!await TryRecoverAsync(failure).InPlace())
                    break;
            }
            if (pause != TimeSpan.Zero)
                await WakeSignal.WaitAsync(pause).InPlace();
        }
        View.Dispose();
        _claimer.ReturnLeasesToPool();
        await _presence.LeaveAsync().InPlace();
    }

    protected static TimeSpan? ShorterOf(TimeSpan? first, TimeSpan? second) => first is null || second < first ? second : first;

    /// <returns>How long to wait for a signal: zero to continue immediately, or null for no limit.</returns>
    protected abstract ValueTask<TimeSpan?> RunRoundAsync();

    /// <summary>Reports a failed round, and pauses. Returns false if it has closed <see cref="Consumers"/>, which ends the loop.</summary>
    protected abstract ValueTask<bool> TryRecoverAsync(Exception failure);

    /// <summary>Finds the consumers to serve, and updates the view. If none waits, it gives up the spare leases and the waiter's key.</summary>
    protected async ValueTask<(List<WaitingConsumer> Batch, WaitingConsumer[] Expired)> BeginRoundAsync()
    {
        List<WaitingConsumer> consumerBatch = Consumers.PeekOldestWithSameOptions(_claimBatchSizeMax);
        WaitingConsumer[] expiredConsumers = Consumers.TimedOutConsumers;
        // This comes after the consumers are read, so that the view has whatever they did before they began to wait.
        UpdateView();
        if (consumerBatch.Count == 0)
        {
            _claimer.ReturnLeasesToPool();
            await _presence.WaiterKey.DeleteAsync().InPlace();
        }
        return (consumerBatch, expiredConsumers);
    }

    /// <summary>Takes the next step for the consumers: a claim, a timeout, or the registration as a waiting process.</summary>
    /// <inheritdoc cref="RunRoundAsync" path="/returns"/>
    protected async ValueTask<TimeSpan?> ServeAsync(List<WaitingConsumer> consumerBatch, WaitingConsumer[] expiredConsumers, TimeSpan timeToLive)
    {
        bool mayWait = expiredConsumers.Length == 0;
        (List<ReadyQueueItem> items, TimeSpan? timeUntilTakeover) = await _selector.SelectAsync(consumerBatch, _claimBatchSizeMax, mayWait).InPlace();
        bool hasReleasedDelayedItems =
            await _delayedItemReleaser.ReleaseDueItemsAsync(timeToLive, _claimBatchSizeMax, ignoresCheckInterval: !mayWait).InPlace();
        if (hasReleasedDelayedItems)
            (items, timeUntilTakeover) = await _selector.SelectAsync(consumerBatch, _claimBatchSizeMax, mayWait).InPlace();

        if (consumerBatch.Count > 0 && items.Count > 0)
            await ClaimAsync(consumerBatch, items).InPlace();
        else if (consumerBatch.Exists(static consumer => consumer.Completion is not null))
            consumerBatch.ForEach(Consumers.EndOffer);
        else if (hasReleasedDelayedItems)
            return TimeSpan.Zero;
        else if (!mayWait)
            await _timeoutChecker.CheckAsync(expiredConsumers).InPlace();
        else if (!_presence.WaiterKey.Exists && consumerBatch.Exists(static consumer => !consumer.IsPolling))
            await _presence.WaiterKey.WriteAsync(timeToLive, View.SyncedRevision).InPlace();
        else
        {
            _claimer.ReturnLeasesToPool();
            return ShorterOf(timeUntilTakeover, _delayedItemReleaser.TimeUntilNextCheck);
        }
        return TimeSpan.Zero;
    }

    private void UpdateView()
    {
        if (Interlocked.Exchange(ref _isViewStale, false))
            View.Reset();
        View.ApplyWatchedChanges();
        while (_returnedItemIds.TryDequeue(out string? id))
            View.MarkForReading(id);
    }

    private async ValueTask ClaimAsync(List<WaitingConsumer> consumerBatch, List<ReadyQueueItem> items)
    {
        (TimeSpan timeToLive, int? attemptsMax, bool continuesGroups) = consumerBatch[0].ClaimOptions;
        if (items.FindAll(item => _claimer.MustSetAside(item, attemptsMax)) is [_, ..] undeliverableItems)
        {
            await Task.WhenAll(undeliverableItems.Select(item => _claimer.SetAsideAsync(item, attemptsMax, continuesGroups))).InPlace();
            undeliverableItems.ForEach(item => View.ItemIndex.AddOrReplace(new ReadyQueueItem(item.Id, Attempts: null)));
            return;
        }
        if (consumerBatch.Count > items.Count)
        {
            consumerBatch[items.Count..].ForEach(Consumers.EndOffer);
            consumerBatch = consumerBatch[..items.Count];
        }
        await _claimer.ReserveLeasesAsync(consumerBatch.Count, timeToLive).InPlace();
        List<ClaimedItem>? claimedItems = null;
        OfferedCompletion[] completions = Consumers.BeginClaim(consumerBatch);
        try
        {
            if (consumerBatch.Count == 0)
                return;
            ConsumerPresenceKey? presenceKeyToDelete = _presence.WaiterKey.Exists && consumerBatch.Count == Consumers.Count
                ? _presence.WaiterKey
                : null;
            claimedItems = await _claimer.ClaimAsync(
                items[..Math.Min(items.Count, consumerBatch.Count * _claimer.CandidatesPerConsumer)], consumerBatch.Count,
                presenceKeyToDelete, completions).InPlace();
            claimedItems?.ForEach(Filter.TrackClaimIfCrashSuspect);
            BatchWindow.Open(Math.Min(Consumers.Count, _claimBatchSizeMax));
        }
        finally
        {
            Consumers.EndClaim(consumerBatch, claimedItems ?? []);
        }
        if (claimedItems is null)
            View.Reset();
        else if (_claimer.IsHighlyContended)
        {
            // The view has missed many claims. The write also gives this process a rank, which spreads a crowd over different items.
            await _presence.WaiterKey.WriteAsync(timeToLive, View.SyncedRevision).InPlace();
            await View.CatchUpAsync(_presence.WaiterKey.LastWriteRevision).InPlace();
        }
    }
}
