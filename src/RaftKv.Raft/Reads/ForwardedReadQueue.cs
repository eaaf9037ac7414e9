namespace RaftKv.Raft.Reads;

/// <summary>A follower's pending reads (thesis 6.4). Reads that arrive while a read index request is in flight share the next request.</summary>
/// <param name="timeoutTicks">How long to wait for a response.</param>
/// <param name="nextSequence">
/// Numbers the requests across role changes, so that a response to an earlier request cannot match a later request.
/// </param>
internal sealed class ForwardedReadQueue(int timeoutTicks, Func<long> nextSequence)
{
    private List<long> _waiting = [];
    private List<long> _inFlight = [];
    private int _ticks;

    public int Count => _waiting.Count + _inFlight.Count;

    /// <summary>The sequence number of the request in flight.</summary>
    public long Sequence { get; private set; }

    /// <summary>Whether a request must be sent or resent.</summary>
    public bool MustSend { get; private set; }

    public void Add(long requestId)
    {
        _waiting.Add(requestId);
        if (_inFlight.Count == 0)
            StartNext();
    }

    public void MarkSent() => MustSend = false;

    /// <summary>Schedules the pending request to be sent to the new leader.</summary>
    public void OnLeaderChanged() => MustSend = _inFlight.Count > 0;

    /// <summary>Schedules a retry if the response is late. Returns the reads that timed out.</summary>
    public IReadOnlyList<long> Tick()
    {
        if (_inFlight.Count == 0)
            return [];
        _ticks++;
        if (_ticks < timeoutTicks)
        {
            MustSend |= _ticks % 2 == 0;
            return [];
        }
        List<long> timedOut = _inFlight;
        _inFlight = [];
        StartNext();
        return timedOut;
    }

    /// <summary>Handles a response, and returns the reads that it completes.</summary>
    public IReadOnlyList<long> OnResponse(long sequence)
    {
        if (sequence != Sequence || _inFlight.Count == 0)
            return [];
        List<long> served = _inFlight;
        _inFlight = [];
        StartNext();
        return served;
    }

    public IReadOnlyList<long> TakeAll()
    {
        List<long> all = [.. _inFlight, .. _waiting];
        _inFlight = [];
        _waiting = [];
        MustSend = false;
        return all;
    }

    private void StartNext()
    {
        (_inFlight, _waiting) = (_waiting, _inFlight);
        _ticks = 0;
        MustSend = _inFlight.Count > 0;
        if (MustSend)
            Sequence = nextSequence();
    }
}
