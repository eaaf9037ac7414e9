using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Node.Driver.Requests;

/// <summary>Pending requests in the order of their deadlines, and then of their arrival.</summary>
/// <remarks>
/// Calls with several steps arrive out of order, so a request may belong before thousands of others. The search for its place passes all requests
/// of one tick in one step.
/// </remarks>
internal sealed class RequestDeadlineQueue(int timeoutTicks)
{
    private readonly Dictionary<long, RequestInput> _firstByDeadlineTick = [];
    private RequestInput? _first;
    private RequestInput? _last;

    public int Count { get; private set; }

    public void Add(RequestInput request, long nowTick)
    {
        request.DeadlineTick = nowTick + Math.Min(timeoutTicks, request.TimeoutTicksMax);
        RequestInput? previous = _last;
        while (previous?.DeadlineTick > request.DeadlineTick)
            previous = _firstByDeadlineTick[previous.DeadlineTick].PreviousInQueue;
        if (previous?.DeadlineTick != request.DeadlineTick)
            _firstByDeadlineTick.Add(request.DeadlineTick, request);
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
        if (request.PreviousInQueue?.DeadlineTick != request.DeadlineTick)
            RemoveFirstOfTick(request);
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

    private void RemoveFirstOfTick(RequestInput request)
    {
        if (request.NextInQueue is { } next && next.DeadlineTick == request.DeadlineTick)
            _firstByDeadlineTick[request.DeadlineTick] = next;
        else
            _firstByDeadlineTick.Remove(request.DeadlineTick);
    }
}
