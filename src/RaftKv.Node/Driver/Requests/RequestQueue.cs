namespace RaftKv.Node.Driver;

/// <summary>Pending requests in deadline order. All have the same timeout, so this is also arrival order, and adding and removing are O(1).</summary>
internal sealed class RequestQueue(int timeoutTicks)
{
    private RequestInput? _first;
    private RequestInput? _last;

    public int Count { get; private set; }

    public void Add(RequestInput request, long nowTick)
    {
        request.DeadlineTick = nowTick + timeoutTicks;
        request.Previous = _last;
        if (_last is null)
            _first = request;
        else
            _last.Next = request;
        _last = request;
        Count++;
    }

    /// <summary>Marks a request as completed and removes it.</summary>
    public void Complete(RequestInput request)
    {
        Invariant.Check(!request.IsCompleted);
        request.IsCompleted = true;
        if (request.Previous is null)
            _first = request.Next;
        else
            request.Previous.Next = request.Next;
        if (request.Next is null)
            _last = request.Previous;
        else
            request.Next.Previous = request.Previous;
        (request.Previous, request.Next) = (null, null);
        Count--;
    }

    /// <summary>The request with the earliest deadline, if that has passed.</summary>
    public RequestInput? PeekExpired(long nowTick) => _first is { } first && first.DeadlineTick <= nowTick ? first : null;

    /// <summary>The request with the earliest deadline.</summary>
    public RequestInput? First => _first;
}
