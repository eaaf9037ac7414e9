namespace RaftKv.Node.Driver;

/// <summary>Pending requests in deadline order. All have the same timeout, so this is also arrival order, and adding and removing are O(1).</summary>
internal sealed class RequestDeadlineQueue(int timeoutTicks)
{
    private RequestInput? _first;
    private RequestInput? _last;

    public int Count { get; private set; }

    public void Add(RequestInput request, long nowTick)
    {
        request.DeadlineTick = nowTick + timeoutTicks;
        request.PreviousInQueue = _last;
        if (_last is null)
            _first = request;
        else
            _last.NextInQueue = request;
        _last = request;
        Count++;
    }

    /// <summary>Marks a request as completed and removes it.</summary>
    public void Complete(RequestInput request)
    {
        Invariant.Check(!request.IsCompleted);
        request.IsCompleted = true;
        if (request.PreviousInQueue is null)
            _first = request.NextInQueue;
        else
            request.PreviousInQueue.NextInQueue = request.NextInQueue;
        if (request.NextInQueue is null)
            _last = request.PreviousInQueue;
        else
            request.NextInQueue.PreviousInQueue = request.PreviousInQueue;
        (request.PreviousInQueue, request.NextInQueue) = (null, null);
        Count--;
    }

    /// <summary>The request with the earliest deadline, if that has passed.</summary>
    public RequestInput? PeekExpired(long nowTick) => _first is { } first && first.DeadlineTick <= nowTick ? first : null;

    /// <summary>The request with the earliest deadline.</summary>
    public RequestInput? First => _first;
}
