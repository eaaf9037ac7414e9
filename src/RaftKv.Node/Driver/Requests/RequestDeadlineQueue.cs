namespace RaftKv.Node.Driver;

/// <summary>Pending requests in deadline order. That is nearly the order of arrival, so a new request is inserted from the end.</summary>
internal sealed class RequestDeadlineQueue(int timeoutTicks)
{
    private RequestInput? _first;
    private RequestInput? _last;

    public int Count { get; private set; }

    public void Add(RequestInput request, long nowTick)
    {
        request.DeadlineTick = nowTick + Math.Min(timeoutTicks, request.TimeoutTicksMax);
        RequestInput? previous = _last;
        while (previous?.DeadlineTick > request.DeadlineTick + 1)
            previous = previous.PreviousInQueue;
        // Rounding makes the deadlines of consecutive calls differ by a tick in either direction. Sorting those would cost a scan for each call.
        request.DeadlineTick = Math.Max(request.DeadlineTick, previous?.DeadlineTick ?? 0);
        RequestInput? next = previous is null ? _first : previous.NextInQueue;
        (request.PreviousInQueue, request.NextInQueue) = (previous, next);
        if (previous is null)
            _first = request;
        else
            previous.NextInQueue = request;
        if (next is null)
            _last = request;
        else
            next.PreviousInQueue = request;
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
