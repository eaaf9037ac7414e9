namespace RaftKv.Raft.Reads;

/// <summary>A follower's pending reads (thesis 6.4). Reads that arrive while a read index request is in flight share the next request.</summary>
/// <param name="timeoutTicks">How long to wait for a response.</param>
/// <param name="takeNextSequence">
/// Numbers the requests across role changes, so that a response to an earlier request cannot match a later request.
/// </param>
internal sealed class ForwardedReadQueue(int timeoutTicks, Func<long> takeNextSequence)
{
    private List<long> _waitingRequestIds = [];
    private List<long> _inFlightRequestIds = [];
    private int _ticksInFlight;

    public int Count => _waitingRequestIds.Count + _inFlightRequestIds.Count;

    /// <summary>The sequence number of the request in flight.</summary>
    public long InFlightRequestSequence { get; private set; }

    /// <summary>Whether a request must be sent or resent.</summary>
    public bool MustSendReadIndexRequest { get; private set; }

    public void Add(long requestId)
    {
        _waitingRequestIds.Add(requestId);
        if (_inFlightRequestIds.Count == 0)
            StartNextBatch();
    }

    public void MarkSent() => MustSendReadIndexRequest = false;

    /// <summary>Schedules the pending request to be sent to the new leader.</summary>
    public void OnLeaderChanged() => MustSendReadIndexRequest = _inFlightRequestIds.Count > 0;

    /// <summary>Schedules a retry if the response is late. Returns the reads that timed out.</summary>
    public IReadOnlyList<long> TickAndTakeTimedOutIds()
    {
        if (_inFlightRequestIds.Count == 0)
            return [];
        _ticksInFlight++;
        if (_ticksInFlight < timeoutTicks)
        {
            MustSendReadIndexRequest |= _ticksInFlight % 2 == 0;
            return [];
        }
        List<long> timedOutRequestIds = _inFlightRequestIds;
        _inFlightRequestIds = [];
        StartNextBatch();
        return timedOutRequestIds;
    }

    /// <summary>Handles a response, and returns the reads that it completes.</summary>
    public IReadOnlyList<long> TakeIdsCompletedByResponse(long sequence)
    {
        if (sequence != InFlightRequestSequence || _inFlightRequestIds.Count == 0)
            return [];
        List<long> confirmedRequestIds = _inFlightRequestIds;
        _inFlightRequestIds = [];
        StartNextBatch();
        return confirmedRequestIds;
    }

    public IReadOnlyList<long> TakeAll()
    {
        List<long> allRequestIds = [.. _inFlightRequestIds, .. _waitingRequestIds];
        _inFlightRequestIds = [];
        _waitingRequestIds = [];
        MustSendReadIndexRequest = false;
        return allRequestIds;
    }

    private void StartNextBatch()
    {
        (_inFlightRequestIds, _waitingRequestIds) = (_waitingRequestIds, _inFlightRequestIds);
        _ticksInFlight = 0;
        MustSendReadIndexRequest = _inFlightRequestIds.Count > 0;
        if (MustSendReadIndexRequest)
            InFlightRequestSequence = takeNextSequence();
    }
}
