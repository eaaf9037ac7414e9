namespace RaftKv.Coordination;

/// <summary>Decides when the callers of one name that reach the same data may write their keys. The limiter's lock guards it.</summary>
internal sealed class WaiterPermitQueue(string name, StoreRoute? route)
{
    // An uncontended name needs none of these collections.
    private LinkedList<WaiterPermit>? _queued;
    private Queue<WaiterPermit>? _toNotify;

    // Callers whose timeout has passed while they were queued. Some may have been admitted since.
    private Queue<WaiterPermit>? _timedOut;

    // The free slots of a semaphore after the newest write of a key.
    private (long Count, long Revision) _freeSlots;
    private int _admittedCount;
    private int _writingKeyCount;
    private int _blockedCount;
    private bool _isWritingExclusiveKey;

    public (string Name, StoreRoute? Route) Id => (name, route);

    /// <summary>Whether a thread is notifying a caller, and will then call <see cref="TakeNextToNotify"/> again.</summary>
    public bool IsNotifying { get; private set; }

    /// <summary>A revision at which the name had only keys of holders and waiters, or 0. It needs no lock, as any such revision will do.</summary>
    public long ContendersOnlyRevision { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public bool IsEmpty => _admittedCount == 0 && FirstQueued is null;

    private WaiterPermit? FirstQueued => _queued?.First?.Value;

    public void Add(WaiterPermit permit)
    {
        if (!IsNotifying && FirstQueued is null && TryAdmit(permit))
            return;
        permit.Decided = new();
        permit.QueueNode = (_queued ??= new()).AddLast(permit);
    }

    /// <summary>Admits or refuses callers, and returns the next one to notify, or null.</summary>
    public WaiterPermit? TakeNextToNotify()
    {
        while (FirstQueued is { } first && TryAdmit(first))
            (_toNotify ??= new()).Enqueue(first);
        while (_timedOut is { Count: > 0 } && (_blockedCount > 0 || _timedOut.Peek().State != WaiterPermitState.Queued))
        {
            if (_timedOut.Dequeue() is { State: WaiterPermitState.Queued } timedOut)
                Refuse(timedOut, outage: null);
        }
        IsNotifying = _toNotify is { Count: > 0 };
        return IsNotifying ? _toNotify!.Dequeue() : null;
    }

    public void MarkTimedOut(WaiterPermit permit) => (_timedOut ??= new()).Enqueue(permit);

    public void MarkKeyWritten(WaiterPermit permit, (long Count, long Revision) freeSlots)
    {
        if (freeSlots.Revision > _freeSlots.Revision)
            _freeSlots = freeSlots;
        SetState(permit, WaiterPermitState.KeyWritten);
    }

    public void FailQueuedCallers(WaiterPermit failedPermit, RaftKvException outage)
    {
        SetState(failedPermit, WaiterPermitState.Ended);
        while (FirstQueued is { } queued)
            Refuse(queued, outage);
    }

    public void SetState(WaiterPermit permit, WaiterPermitState state)
    {
        permit.QueueNode?.List?.Remove(permit.QueueNode);
        AdjustCounts(permit.State, -1);
        AdjustCounts(permit.State = state, 1);
    }

    private bool TryAdmit(WaiterPermit permit)
    {
        bool keepsOrder = _writingKeyCount == 0 || !(permit.IsExclusive || _isWritingExclusiveKey);
        bool hasSlot = !permit.NeedsSlot || _writingKeyCount < Math.Max(1, _freeSlots.Count);
        if (!keepsOrder || !hasSlot || _admittedCount >= WaiterConcurrencyLimiter.AdmittedWaitersMax)
            return false;
        _isWritingExclusiveKey = permit.IsExclusive;
        SetState(permit, WaiterPermitState.WritingKey);
        return true;
    }

    private void Refuse(WaiterPermit permit, RaftKvException? outage)
    {
        SetState(permit, WaiterPermitState.Ended);
        permit.OutageError = outage;
        (_toNotify ??= new()).Enqueue(permit);
    }

    private void AdjustCounts(WaiterPermitState state, int delta)
    {
        _admittedCount += state is WaiterPermitState.Queued or WaiterPermitState.Ended ? 0 : delta;
        _writingKeyCount += state == WaiterPermitState.WritingKey ? delta : 0;
        _blockedCount += state == WaiterPermitState.Blocked ? delta : 0;
    }
}
