namespace RaftKv.Raft.Reads;

/// <summary>
/// A follower's pending reads (thesis 6.4). Several read index requests may be in flight. A response serves only the reads that arrived before its
/// request was first sent, which includes those of earlier requests.
/// </summary>
/// <param name="timeoutTicks">How long to wait for a response.</param>
/// <param name="takeNextSequence">
/// Numbers the requests across role changes, so that a response to an earlier request cannot match a later request.
/// </param>
internal sealed class ForwardedReadQueue(int timeoutTicks, Func<long> takeNextSequence)
{
    // In the order of arrival: the reads of each batch in flight, and then those that wait for a batch.
    private readonly Queue<long> _requestIds = new();
    private readonly Queue<(long Sequence, long StartTick, int ReadCount)> _batches = new();
    private int _waitingCount;

    // Advances only while a batch is in flight.
    private long _tick;

    public int Count => _requestIds.Count;

    /// <summary>The sequence number of the newest request. Only that request is ever resent.</summary>
    public long NewestSequence { get; private set; }

    /// <summary>Whether the newest request must be sent or resent.</summary>
    public bool MustSendReadIndexRequest { get; private set; }

    public void Add(long requestId)
    {
        _requestIds.Enqueue(requestId);
        _waitingCount++;
    }

    /// <summary>Assigns all waiting reads to a new request, if fewer requests than the limit are in flight.</summary>
    public void StartBatchForWaitingReads(int batchesMax)
    {
        if (_waitingCount == 0 || _batches.Count >= batchesMax)
            return;
        NewestSequence = takeNextSequence();
        _batches.Enqueue((NewestSequence, _tick, _waitingCount));
        _waitingCount = 0;
        MustSendReadIndexRequest = true;
    }

    public void MarkSent() => MustSendReadIndexRequest = false;

    /// <summary>Schedules the pending request to be sent to the new leader.</summary>
    public void OnLeaderChanged() => MustSendReadIndexRequest = _batches.Count > 0;

    /// <summary>Schedules a retry if a response is late. Returns the reads that timed out.</summary>
    public IReadOnlyList<long> TickAndTakeTimedOutIds()
    {
        if (_batches.Count == 0)
            return [];
        _tick++;
        MustSendReadIndexRequest |= (_tick - _batches.Peek().StartTick) % 2 == 0;
        List<long> timedOutRequestIds = [];
        while (_batches.Count > 0 && _tick - _batches.Peek().StartTick >= timeoutTicks)
            MoveOldestBatchTo(timedOutRequestIds);
        return timedOutRequestIds;
    }

    /// <summary>Handles a response, and returns the reads that it completes.</summary>
    public IReadOnlyList<long> TakeIdsCompletedByResponse(long sequence)
    {
        if (sequence > NewestSequence)
            return [];
        List<long> confirmedRequestIds = [];
        while (_batches.Count > 0 && _batches.Peek().Sequence <= sequence)
            MoveOldestBatchTo(confirmedRequestIds);
        return confirmedRequestIds;
    }

    public IReadOnlyList<long> TakeAll()
    {
        List<long> allRequestIds = [.. _requestIds];
        _requestIds.Clear();
        _batches.Clear();
        _waitingCount = 0;
        MustSendReadIndexRequest = false;
        return allRequestIds;
    }

    private void MoveOldestBatchTo(List<long> requestIds)
    {
        int readCount = _batches.Dequeue().ReadCount;
        for (int i = 0; i < readCount; i++)
            requestIds.Add(_requestIds.Dequeue());
        MustSendReadIndexRequest &= _batches.Count > 0;
    }
}
