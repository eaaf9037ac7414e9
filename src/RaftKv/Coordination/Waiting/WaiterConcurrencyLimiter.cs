namespace RaftKv.Coordination;

/// <summary>
/// Limits how many callers of this process wait in the store for one name. The others wait here in arrival order, and cost no lease, key or watch.
/// </summary>
/// <remarks>
/// A caller is admitted until it acquires the hold or gives up, so holders are not limited. Each admitted caller has its own key, so a caller of
/// another process waits behind at most <see cref="AdmittedWaitersMax"/> waiters of this one. Behind a decorator, each
/// <see cref="StoreRoute"/> has its own queue.
/// </remarks>
internal sealed class WaiterConcurrencyLimiter(IKeyValueStore store)
{
    /// <summary>The maximum number of admitted callers per name.</summary>
    public const int AdmittedWaitersMax = 32;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Name, StoreRoute? Route), AdmissionQueue> _queues = [];
    private readonly Dictionary<string, WaiterRouter> _routers = [];

    internal enum TicketState
    {
        /// <summary>Waits for admission.</summary>
        Queued,

        /// <summary>Is writing its key.</summary>
        WritingKey,

        /// <summary>Has a key, and does not know yet whether it must wait.</summary>
        KeyWritten,

        /// <summary>Has found an older key that it must wait for.</summary>
        Blocked,

        /// <summary>Has left, or was refused.</summary>
        Ended,
    }

    /// <summary>Adds a caller to the end of a name's queue. Dispose the ticket when the caller stops waiting.</summary>
    /// <param name="name">The primitive's name.</param>
    /// <param name="rule">Determines whether the caller may write its key together with other callers.</param>
    /// <param name="cancellationToken">Cancels the wait for a decorator.</param>
    public ValueTask<AdmissionTicket> EnqueueAsync(string name, AcquisitionRule rule, CancellationToken cancellationToken) =>
        StoreEnvironment.IsDecorated(store) ? EnqueueByRouteAsync(name, rule, cancellationToken) : new(Enqueue(name, null, rule));

    private async ValueTask<AdmissionTicket> EnqueueByRouteAsync(string name, AcquisitionRule rule, CancellationToken cancellationToken)
    {
        WaiterRouter? router;
        lock (_lock)
        {
            if (!_routers.TryGetValue(name, out router))
                _routers.Add(name, router = new WaiterRouter(store, name));
            router.CallerCount++;
        }
        try
        {
            return await router.EnqueueInOrderAsync(route => Enqueue(name, route, rule), cancellationToken).InPlace();
        }
        catch
        {
            LeaveRouter(name);
            throw;
        }
    }

    private void LeaveRouter(string name)
    {
        if (!StoreEnvironment.IsDecorated(store))
            return;
        lock (_lock)
        {
            if (--_routers[name].CallerCount == 0)
                _routers.Remove(name);
        }
    }

    private AdmissionTicket Enqueue(string name, StoreRoute? route, AcquisitionRule rule)
    {
        AdmissionTicket ticket;
        lock (_lock)
        {
            if (!_queues.TryGetValue((name, route), out AdmissionQueue? queue))
                _queues.Add((name, route), queue = new AdmissionQueue(name, route));
            ticket = new AdmissionTicket(this, queue, rule == AcquisitionRule.Exclusive)
            {
                NeedsSlot = rule.HolderLimit is not null && StoreEnvironment.IsDecorated(store),
            };
            queue.QueuedTickets.AddLast(ticket.QueueNode);
        }
        DispatchNotifications(ticket.AdmissionQueue);
        return ticket;
    }

    private void SetTicketState(AdmissionTicket ticket, TicketState state, RaftKvException? outage = null)
    {
        AdmissionQueue queue = ticket.AdmissionQueue;
        lock (_lock)
        {
            queue.SetTicketState(ticket, state);
            while (outage is not null && queue.QueuedTickets.First?.Value is { } queuedTicket)
                queue.SetStateAndQueueNotification(queuedTicket, TicketState.Ended, outage);
        }
        DispatchNotifications(queue);
    }

    private void MarkTimedOut(AdmissionTicket ticket)
    {
        lock (_lock)
            ticket.AdmissionQueue.TimedOutTickets.Enqueue(ticket);
        DispatchNotifications(ticket.AdmissionQueue);
    }

    // Notifies the admitted and refused callers. They continue inline and may re-enter this method, so one thread notifies them in a loop. Recursion
    // would overflow the stack on a long queue.
    private void DispatchNotifications(AdmissionQueue queue)
    {
        for (bool isDispatcher = false; ; isDispatcher = true)
        {
            AdmissionTicket? nextTicket;
            lock (_lock)
            {
                if (queue.IsDispatching && !isDispatcher)
                    return;
                queue.IsDispatching = (nextTicket = queue.NextTicketToNotify()) is not null;
                if (nextTicket is null)
                {
                    if (queue.IsEmpty && _queues.GetValueOrDefault(queue.Id) == queue)
                        _queues.Remove(queue.Id);
                    return;
                }
            }
            InlineCompletionRunner.RunAsLibraryThread(store, nextTicket.AdmissionDecided, static decided => decided.SetResult());
        }
    }

    /// <summary>One caller's position. Its state is guarded by the admission's lock.</summary>
    internal sealed class AdmissionTicket : IDisposable
    {
        private readonly WaiterConcurrencyLimiter _limiter;

        public AdmissionTicket(WaiterConcurrencyLimiter limiter, AdmissionQueue queue, bool isExclusive) =>
            (_limiter, AdmissionQueue, IsExclusive, QueueNode) = (limiter, queue, isExclusive, new LinkedListNode<AdmissionTicket>(this));

        public AdmissionQueue AdmissionQueue { get; }

        /// <summary>Whether the caller must write its key after all earlier callers, and before all later ones.</summary>
        public bool IsExclusive { get; }

        /// <summary>
        /// Whether the caller writes its key together with others only if a slot is free for each. Concurrent writes pass a decorator in any order.
        /// </summary>
        public bool NeedsSlot { get; init; }

        public LinkedListNode<AdmissionTicket> QueueNode { get; }

        public TicketState TicketState { get; set; }

        public TaskCompletionSource AdmissionDecided { get; } = new();

        public RaftKvException? OutageError { get; set; }

        /// <summary>Waits for admission.</summary>
        /// <returns>False if the timeout has passed and an earlier caller is blocked, which means that this caller would be blocked too.</returns>
        /// <exception cref="RaftKvException">An earlier caller found the cluster unavailable.</exception>
        public async ValueTask<bool> WaitForAdmissionAsync(WaitDeadline deadline, CancellationToken cancellationToken)
        {
            while (!AdmissionDecided.Task.IsCompleted && !deadline.IsExpired)
                await deadline.WaitAsync(token => new ValueTask(AdmissionDecided.Task.OrCanceled(token)), cancellationToken).InPlace();
            if (!AdmissionDecided.Task.IsCompleted)
            {
                _limiter.MarkTimedOut(this);
                await AdmissionDecided.Task.OrCanceled(cancellationToken).InPlace();
            }
            return OutageError is null
                ? TicketState != TicketState.Ended
                : throw new RaftKvException(
                    $"This call for '{AdmissionQueue.Name}' was not sent, because the call queued ahead of it found the cluster unavailable. "
                    + $"{OutageError.Message}",
                    WriteOutcome.NotApplied, inner: OutageError)
                { Error = OutageError.Error };
        }

        public void MarkKeyWritten(long revision, long freeSlots)
        {
            lock (_limiter._lock)
            {
                if (revision > AdmissionQueue.FreeSlots.Revision)
                    AdmissionQueue.FreeSlots = (freeSlots, revision);
            }
            _limiter.SetTicketState(this, TicketState.KeyWritten);
        }

        public void MarkBlocked() => _limiter.SetTicketState(this, TicketState.Blocked);

        /// <summary>Fails all queued callers. Otherwise each would wait for a request timeout of its own, one after another.</summary>
        public void FailQueuedCallers(RaftKvException outage) => _limiter.SetTicketState(this, TicketState.Ended, outage);

        public void Dispose()
        {
            _limiter.SetTicketState(this, TicketState.Ended);
            _limiter.LeaveRouter(AdmissionQueue.Name);
        }
    }

    /// <summary>The callers of one name that reach the same data.</summary>
    internal sealed class AdmissionQueue(string name, StoreRoute? route)
    {
        private readonly Queue<AdmissionTicket> _ticketsToNotify = new();
        private int _admittedCount;
        private int _writingKeyCount;
        private int _blockedCount;
        private bool _isWritingExclusiveKey;

        public string Name => name;

        public (string, StoreRoute?) Id => (name, route);

        public LinkedList<AdmissionTicket> QueuedTickets { get; } = new();

        /// <summary>Callers whose timeout has passed while they were queued. Some may have been admitted since.</summary>
        public Queue<AdmissionTicket> TimedOutTickets { get; } = new();

        /// <summary>The free slots of a semaphore after the newest write of a key.</summary>
        public (long Count, long Revision) FreeSlots { get; set; }

        public bool IsDispatching { get; set; }

        public bool IsEmpty => _admittedCount == 0 && QueuedTickets.Count == 0;

        /// <summary>Admits or refuses callers, and returns the next one to notify, or null.</summary>
        public AdmissionTicket? NextTicketToNotify()
        {
            while (QueuedTickets.First?.Value is { } firstTicket && _admittedCount < AdmittedWaitersMax
                && (!firstTicket.NeedsSlot || _writingKeyCount < Math.Max(1, FreeSlots.Count))
                && (_writingKeyCount == 0 || !(firstTicket.IsExclusive || _isWritingExclusiveKey)))
            {
                _isWritingExclusiveKey = firstTicket.IsExclusive;
                SetStateAndQueueNotification(firstTicket, TicketState.WritingKey);
            }
            while (TimedOutTickets.TryPeek(out AdmissionTicket? timedOutTicket)
                && (_blockedCount > 0 || timedOutTicket.TicketState != TicketState.Queued))
            {
                if (TimedOutTickets.Dequeue().TicketState == TicketState.Queued)
                    SetStateAndQueueNotification(timedOutTicket, TicketState.Ended);
            }
            return _ticketsToNotify.TryDequeue(out AdmissionTicket? nextTicket) ? nextTicket : null;
        }

        public void SetStateAndQueueNotification(AdmissionTicket ticket, TicketState state, RaftKvException? outage = null)
        {
            SetTicketState(ticket, state);
            ticket.OutageError = outage;
            _ticketsToNotify.Enqueue(ticket);
        }

        public void SetTicketState(AdmissionTicket ticket, TicketState state)
        {
            if (ticket.TicketState == TicketState.Queued)
                QueuedTickets.Remove(ticket.QueueNode);
            AdjustCounts(ticket.TicketState, -1);
            AdjustCounts(ticket.TicketState = state, 1);
        }

        private void AdjustCounts(TicketState state, int delta)
        {
            _admittedCount += state is TicketState.Queued or TicketState.Ended ? 0 : delta;
            _writingKeyCount += state == TicketState.WritingKey ? delta : 0;
            _blockedCount += state == TicketState.Blocked ? delta : 0;
        }
    }
}
