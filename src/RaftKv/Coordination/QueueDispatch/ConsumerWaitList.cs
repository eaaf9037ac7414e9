namespace RaftKv.Coordination;

/// <summary>The calls of one process that wait for an item of one queue, oldest first. It is thread-safe.</summary>
internal sealed class ConsumerWaitList(IKeyValueStore store, Action wakeDispatcher)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<WaitingConsumer> _waitingConsumers = [];
    private readonly List<WaitingConsumer> _timedOutConsumers = [];
    private bool _isClosed;

    public int Count
    {
        get
        {
            lock (_lock)
                return _waitingConsumers.Count;
        }
    }

    /// <summary>The consumers whose timeout has passed. They still get an item if one is ready.</summary>
    public WaitingConsumer[] TimedOutConsumers
    {
        get
        {
            lock (_lock)
            {
                _timedOutConsumers.RemoveAll(static consumer => consumer.WaitListNode.List is null);
                return [.. _timedOutConsumers];
            }
        }
    }

    /// <summary>Waits for a claim. Returns no task if the list is closed, and a null claim if the time is up and no item is ready.</summary>
    public Task<ClaimedItem?>? WaitForItemUnlessClosed(
        WaitOptions options, WaitDeadline deadline, OfferedCompletion? completion, CancellationToken cancellationToken)
    {
        WaitingConsumer consumer = new(options, cancellationToken) { Completion = completion };
        lock (_lock)
        {
            if (_isClosed)
                return null;
            _waitingConsumers.AddLast(consumer.WaitListNode);
        }
        return WaitAsync(consumer, deadline);
    }

    /// <summary>Refuses further consumers, unless one is waiting.</summary>
    public bool TryCloseIfEmpty()
    {
        lock (_lock)
            return _isClosed = _waitingConsumers.Count == 0;
    }

    /// <summary>Returns the oldest consumers that have the same options.</summary>
    public List<WaitingConsumer> PeekOldestWithSameOptions(int countMax)
    {
        lock (_lock)
            return [.. _waitingConsumers.TakeWhile(next => next.ClaimOptions == _waitingConsumers.First!.Value.ClaimOptions).Take(countMax)];
    }

    /// <summary>Defers the cancellation of consumers until <see cref="EndClaim"/>, and drops those that are already canceled.</summary>
    /// <returns>The consumers' completions, which can no longer be declined.</returns>
    public OfferedCompletion[] BeginClaim(List<WaitingConsumer> consumers)
    {
        // A token runs its callbacks one after another, and the first one may have woken the loop.
        consumers.FindAll(static consumer => consumer.Token.IsCancellationRequested).ForEach(Cancel);
        lock (_lock)
        {
            consumers.RemoveAll(static consumer => consumer.WaitListNode.List is null);
            consumers.ForEach(static consumer => consumer.IsClaiming = true);
            return [.. consumers.Select(static consumer => consumer.Completion).OfType<OfferedCompletion>()];
        }
    }

    public void EndClaim(List<WaitingConsumer> consumers, List<ClaimedItem> claimedItems)
    {
        for (int i = 0; i < consumers.Count; i++)
        {
            if (i < claimedItems.Count)
                Complete(consumers[i], claimedItems[i]);
            lock (_lock)
                consumers[i].IsClaiming = false;
            EndOffer(consumers[i]);
            if (consumers[i].Token.IsCancellationRequested)
                Cancel(consumers[i]);
        }
    }

    /// <summary>Detaches a consumer's completion, unless it is in flight. A completion without an outcome then goes alone.</summary>
    public void EndOffer(WaitingConsumer consumer)
    {
        OfferedCompletion? completion;
        bool isWithdrawn;
        lock (_lock)
        {
            if (consumer.IsClaiming || (completion = consumer.Completion) is null)
                return;
            consumer.Completion = null;
            isWithdrawn = completion.BlocksLaterClaims && TryRemove(consumer, evenIfClaiming: false);
        }
        completion.SetOutcome(MergeOutcome.NotCompleted);
        if (isWithdrawn)
            InlineCompletionRunner.RunAsLibraryThread(store, consumer, static withdrawn => withdrawn.SetResult(null));
        // The loop has passed over the completion's item, which is ready if its claim was lost.
        wakeDispatcher();
    }

    public void Complete(WaitingConsumer consumer, ClaimedItem? claimedItem)
    {
        if (TryRemove(consumer, evenIfClaiming: true))
            InlineCompletionRunner.RunAsLibraryThread(store, () => consumer.SetResult(claimedItem));
    }

    public void FailAll(Exception failure)
    {
        WaitingConsumer[] allConsumers;
        lock (_lock)
        {
            allConsumers = [.. _waitingConsumers];
            _waitingConsumers.Clear();
        }
        // The stack trace is captured once. Otherwise each consumer would copy the frames that all earlier ones have added to it.
        Task<ClaimedItem?> failedTask = Task.FromException<ClaimedItem?>(failure);
        _ = failedTask.Exception;
        InlineCompletionRunner.RunAsLibraryThread(store, () => Array.ForEach(allConsumers, consumer => consumer.SetFromTask(failedTask)));
    }

    private async Task<ClaimedItem?> WaitAsync(WaitingConsumer consumer, WaitDeadline deadline)
    {
        using CancellationTokenRegistration registration = consumer.Token.UnsafeRegister(state => Cancel((WaitingConsumer)state!), consumer);
        if (deadline.Timeout != Timeout.InfiniteTimeSpan)
        {
            while (!deadline.IsExpired && !consumer.Task.IsCompleted)
            {
                wakeDispatcher();
                await deadline.WaitAsync(timeoutToken => new ValueTask(consumer.Task.OrCanceled(timeoutToken)), CancellationToken.None).InPlace();
            }
            lock (_lock)
                _timedOutConsumers.Add(consumer);
        }
        wakeDispatcher();
        // An idle loop has already sent or declined the completion.
        using ITimer? offerTimer = consumer is { Completion: not null, IsClaiming: false }
            ? StoreContext.Of(store).Clock.CreateTimer(_ => EndOffer(consumer), null, OfferedCompletion.WaitMax, Timeout.InfiniteTimeSpan)
            : null;
        return await consumer.Task.InPlace();
    }

    private void Cancel(WaitingConsumer consumer)
    {
        if (!TryRemove(consumer, evenIfClaiming: false))
            return;
        wakeDispatcher();
        InlineCompletionRunner.RunAsLibraryThread(store, () => consumer.SetCanceled(consumer.Token));
    }

    private bool TryRemove(WaitingConsumer consumer, bool evenIfClaiming)
    {
        lock (_lock)
        {
            if (consumer.WaitListNode.List is null || (consumer.IsClaiming && !evenIfClaiming))
                return false;
            _waitingConsumers.Remove(consumer.WaitListNode);
            return true;
        }
    }

    internal sealed class WaitingConsumer(WaitOptions options, CancellationToken token) : TaskCompletionSource<ClaimedItem?>
    {
        public (TimeSpan TimeToLive, int? AttemptsMax, bool ContinuesGroups) ClaimOptions { get; } =
            (options.TimeToLive, (options as TakeOptions)?.AttemptsMax, options is TakeOptions { ContinuesGroupAfterDeadLetter: true });

        public CancellationToken Token => token;

        /// <summary>Whether the consumer waits so briefly that a presence key is not worth its two writes.</summary>
        public bool IsPolling => options.WaitTimeout != Timeout.InfiniteTimeSpan && options.WaitTimeout < TimeSpan.FromSeconds(5);

        public LinkedListNode<WaitingConsumer> WaitListNode => field ??= new(this);

        /// <summary>The completion of the consumer's previous item, while it is offered or in flight.</summary>
        public OfferedCompletion? Completion { get; set; }

        public bool IsClaiming { get; set; }

        /// <summary>Whether the view has caught up with the store since the consumer's timeout.</summary>
        public bool HasViewCaughtUpSinceTimeout { get; set; }
    }
}
