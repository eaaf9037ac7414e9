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

    // Responses whose read index is not committed yet, at most one for each batch in flight.
    private readonly Queue<(long Sequence, LogIndex ReadIndex)> _heldResponses = new();
    private long _newestHeldSequence;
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

    /// <summary>Keeps a response until its read index is committed. Its reads time out and are retried as if it had not arrived.</summary>
    public void HoldResponse(long sequence, LogIndex readIndex)
    {
        if (_batches.Count == 0 || sequence < _batches.Peek().Sequence || sequence > NewestSequence || sequence <= _newestHeldSequence)
            return;
        _newestHeldSequence = sequence;
        _heldResponses.Enqueue((sequence, readIndex));
    }

    /// <summary>Removes and returns the oldest response that was held, if its read index is committed.</summary>
    public (long Sequence, LogIndex ReadIndex)? TakeCommittedResponse(LogIndex commitIndex) =>
        _heldResponses.Count > 0 && _heldResponses.Peek().ReadIndex <= commitIndex ? _heldResponses.Dequeue() : null;

    public IReadOnlyList<long> TakeAll()
    {
        List<long> allRequestIds = [.. _requestIds];
        _requestIds.Clear();
        _batches.Clear();
        _heldResponses.Clear();
        _waitingCount = 0;
        MustSendReadIndexRequest = false;
        return allRequestIds;
    }

    private void MoveOldestBatchTo(List<long> requestIds)
    {
        (long sequence, _, int readCount) = _batches.Dequeue();
        if (_heldResponses.Count > 0 && _heldResponses.Peek().Sequence == sequence)
            _heldResponses.Dequeue();
        for (int i = 0; i < readCount; i++)
            requestIds.Add(_requestIds.Dequeue());
        MustSendReadIndexRequest &= _batches.Count > 0;
    }
}
