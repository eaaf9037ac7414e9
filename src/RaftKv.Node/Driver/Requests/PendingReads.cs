using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>
/// This node's pending linearizable reads. Reads that arrive together share one confirmation, and then wait for the state machine to catch up.
/// </summary>
internal sealed class PendingReads(NodeDriverOptions options)
{
    // The maximum number of pooled lists, and the maximum capacity of each.
    private const int PooledListsMax = 16;
    private const int PooledListCapacityMax = 4096;

    private readonly RequestDeadlineQueue _requests = new(options.RequestTicks);
    private readonly Dictionary<long, (List<ReadInput> Reads, long Timestamp)> _submittedByRequestId = [];
    private readonly ReadOverlapPolicy _overlapPolicy = new(options.Time);
    private readonly PriorityQueue<List<ReadInput>, long> _readsAwaitingApply = new();
    private readonly Stack<List<ReadInput>> _listPool = new();
    private List<ReadInput> _unsentReads = [];
    private long _lastRequestId;
    private bool _isWaitingForLeader;

    public int Count => _requests.Count;

    public void Add(ReadInput read, long nowTick)
    {
        _requests.Add(read, nowTick);
        _unsentReads.Add(read);
    }

    /// <summary>Returns the next ID for a read request to the core.</summary>
    public long NextRequestId() => ++_lastRequestId;

    /// <summary>Marks waiting reads for a retry, because a leader may be known now.</summary>
    public void ScheduleRetry() => _isWaitingForLeader = false;

    /// <summary>Submits one read request to the core for all reads that have arrived since the last one.</summary>
    public void SubmitUnsent(RaftCore core)
    {
        if (_unsentReads.Count == 0 || _isWaitingForLeader)
            return;
        long requestId = NextRequestId();
        long now = _overlapPolicy.Now;
        core.OverlapReads(_overlapPolicy.ShouldOverlap(now));
        if (core.Read(requestId) != ReadStatus.Waiting)
        {
            _isWaitingForLeader = true;
            return;
        }
        _submittedByRequestId.Add(requestId, (_unsentReads, now));
        _unsentReads = _listPool.TryPop(out List<ReadInput>? pooledList) ? pooledList : [];
    }

    public void OnReadResult(ReadResult result, LogIndex appliedIndex)
    {
        if (!_submittedByRequestId.Remove(result.RequestId, out (List<ReadInput> Reads, long Timestamp) submitted))
            return;
        List<ReadInput> reads = submitted.Reads;
        if (result.Outcome == ReadOutcome.Confirmed)
        {
            _overlapPolicy.OnConfirmed(submitted.Timestamp);
            if (appliedIndex >= result.Index)
                CompleteReads(reads);
            else
                _readsAwaitingApply.Enqueue(reads, result.Index.Value);
            return;
        }
        // An immediate retry could spin while leadership is unsettled, so retry at the next tick or leader change.
        _isWaitingForLeader = true;
        _unsentReads.AddRange(reads);
        ReturnToPool(reads);
    }

    public void OnApplied(LogIndex appliedIndex)
    {
        while (_readsAwaitingApply.TryPeek(out List<ReadInput>? reads, out long readIndex) && readIndex <= appliedIndex.Value)
        {
            _readsAwaitingApply.Dequeue();
            CompleteReads(reads);
        }
    }

    /// <summary>Fails the reads that have timed out.</summary>
    public void FailExpired(long nowTick, NodeId leader)
    {
        while (_requests.PeekExpired(nowTick) is ReadInput read)
        {
            string message = leader == NodeId.None
                ? options.AppendOutageDescription("No leader was known before the read's deadline.")
                : "The leader did not confirm the read before the deadline.";
            Fail(read, leader == NodeId.None ? RaftKvError.NoLeader : RaftKvError.Timeout, message, leader);
        }
        _unsentReads.RemoveAll(static read => read.IsCompleted);
    }

    /// <summary>Fails the reads that have not been submitted to a leader.</summary>
    public void RejectUnsent(RaftKvException refusal)
    {
        foreach (ReadInput read in _unsentReads)
        {
            if (!read.IsCompleted)
                Fail(read, refusal.Error, refusal.Message, refusal.LeaderHint ?? NodeId.None);
        }
        _unsentReads.Clear();
    }

    /// <summary>Fails all pending reads.</summary>
    public void FailAll(RaftKvException reason)
    {
        while (_requests.First is ReadInput read)
            Fail(read, reason.Error, reason.Message, NodeId.None, reason.InnerException);
        _unsentReads.Clear();
        _submittedByRequestId.Clear();
        _readsAwaitingApply.Clear();
    }

    private void CompleteReads(List<ReadInput> reads)
    {
        foreach (ReadInput read in reads)
        {
            if (read.IsCompleted)
                continue;
            _requests.Complete(read);
            read.Succeed();
        }
        ReturnToPool(reads);
    }

    private void ReturnToPool(List<ReadInput> reads)
    {
        reads.Clear();
        if (_listPool.Count < PooledListsMax && reads.Capacity <= PooledListCapacityMax)
            _listPool.Push(reads);
    }

    private void Fail(ReadInput read, RaftKvError error, string message, NodeId leader, Exception? inner = null)
    {
        _requests.Complete(read);
        NodeId? leaderHint = leader == NodeId.None ? null : leader;
        read.Fail(new RaftKvException(message, WriteOutcome.NotApplied, leaderHint, inner) { Error = error });
    }
}
