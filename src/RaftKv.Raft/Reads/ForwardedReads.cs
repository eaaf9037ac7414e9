namespace RaftKv.Raft.Reads;

/// <summary>A follower's pending reads (thesis 6.4). Reads that arrive while a read index request is in flight share the next request.</summary>
/// <param name="giveUpTicks">How long to wait for a response.</param>
/// <param name="nextSequence">
/// Numbers the requests across role changes, so that a response to an earlier request cannot match a later request.
/// </param>
internal sealed class ForwardedReads(int giveUpTicks, Func<long> nextSequence)
{
    private List<long> _waiting = [];
    private List<long> _asked = [];
    private int _ticks;

    public int Count => _waiting.Count + _asked.Count;

    /// <summary>The sequence number of the request in flight.</summary>
    public long Sequence { get; private set; }

    /// <summary>Whether a request must be sent or resent.</summary>
    public bool MustAsk { get; private set; }

    public void Add(long requestId)
    {
        _waiting.Add(requestId);
        if (_asked.Count == 0)
            StartNext();
    }

    public void Asked() => MustAsk = false;

    /// <summary>Schedules the pending request to be sent to the new leader.</summary>
    public void LeaderChanged() => MustAsk = _asked.Count > 0;

    /// <summary>Schedules a retry if the response is late. Returns the reads that timed out.</summary>
    public IReadOnlyList<long> Tick()
    {
        if (_asked.Count == 0)
            return [];
        _ticks++;
        if (_ticks < giveUpTicks)
        {
            MustAsk |= _ticks % 2 == 0;
            return [];
        }
        List<long> late = _asked;
        _asked = [];
        StartNext();
        return late;
    }

    /// <summary>Handles a response, and returns the reads that it completes.</summary>
    public IReadOnlyList<long> Answered(long sequence)
    {
        if (sequence != Sequence || _asked.Count == 0)
            return [];
        List<long> served = _asked;
        _asked = [];
        StartNext();
        return served;
    }

    public IReadOnlyList<long> TakeAll()
    {
        List<long> all = [.. _asked, .. _waiting];
        _asked = [];
        _waiting = [];
        MustAsk = false;
        return all;
    }

    private void StartNext()
    {
        (_asked, _waiting) = (_waiting, _asked);
        _ticks = 0;
        MustAsk = _asked.Count > 0;
        if (MustAsk)
            Sequence = nextSequence();
    }
}
