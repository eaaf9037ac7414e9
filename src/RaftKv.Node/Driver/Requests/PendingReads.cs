using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// This node's pending linearizable reads. Reads that arrive together share one confirmation, and then wait for the state machine to catch up.
/// </summary>
internal sealed class PendingReads(NodeDriverOptions options)
{
    // The maximum number of pooled lists, and the maximum capacity of each.
    private const int SpareMax = 16;
    private const int SpareReadsMax = 4096;

    private readonly RequestQueue _all = new(options.RequestTicks);
    private readonly Dictionary<long, List<ReadInput>> _asked = [];
    private readonly PriorityQueue<List<ReadInput>, long> _confirmed = new();
    private readonly Stack<List<ReadInput>> _spare = new();
    private List<ReadInput> _unasked = [];
    private long _lastRequestId;
    private bool _leaderMissing;

    public int Count => _all.Count;

    public void Add(ReadInput read, long nowTick)
    {
        _all.Add(read, nowTick);
        _unasked.Add(read);
    }

    /// <summary>Returns the next ID for a read request to the core.</summary>
    public long TakeRequestId() => ++_lastRequestId;

    /// <summary>Marks waiting reads for a retry, because a leader may be known now.</summary>
    public void TryAgain() => _leaderMissing = false;

    /// <summary>Submits one read request to the core for all reads that have arrived since the last one.</summary>
    public void Flush(RaftCore core)
    {
        if (_unasked.Count == 0 || _leaderMissing)
            return;
        long requestId = TakeRequestId();
        if (core.Read(requestId) != ReadStatus.Waiting)
        {
            _leaderMissing = true;
            return;
        }
        _asked.Add(requestId, _unasked);
        _unasked = _spare.TryPop(out List<ReadInput>? spare) ? spare : [];
    }

    public void Answered(ReadResult answer, LogIndex applied)
    {
        if (!_asked.Remove(answer.RequestId, out List<ReadInput>? reads))
            return;
        if (answer.Outcome == ReadOutcome.Confirmed)
        {
            if (applied >= answer.Index)
                Succeed(reads);
            else
                _confirmed.Enqueue(reads, answer.Index.Value);
            return;
        }
        // An immediate retry could spin while leadership is unsettled, so retry at the next tick or leader change.
        _leaderMissing = true;
        _unasked.AddRange(reads);
        Reuse(reads);
    }

    public void Applied(LogIndex applied)
    {
        while (_confirmed.TryPeek(out List<ReadInput>? reads, out long index) && index <= applied.Value)
        {
            _confirmed.Dequeue();
            Succeed(reads);
        }
    }

    /// <summary>Fails the reads that have timed out.</summary>
    public void Expire(long nowTick, NodeId leader)
    {
        while (_all.Expired(nowTick) is ReadInput read)
        {
            string message = leader == NodeId.None
                ? options.WithOutages("No leader was known before the read's deadline.")
                : "The leader did not confirm the read before the deadline.";
            Fail(read, leader == NodeId.None ? RaftKvError.NoLeader : RaftKvError.Timeout, message, leader);
        }
        _unasked.RemoveAll(static read => read.IsOver);
    }

    /// <summary>Fails the reads that have not been submitted to a leader.</summary>
    public void RefuseUnasked(RaftKvException refusal)
    {
        foreach (ReadInput read in _unasked)
        {
            if (!read.IsOver)
                Fail(read, refusal.Error, refusal.Message, refusal.LeaderHint ?? NodeId.None);
        }
        _unasked.Clear();
    }

    /// <summary>Fails all pending reads.</summary>
    public void Stop(RaftKvException reason)
    {
        while (_all.First is ReadInput read)
            Fail(read, reason.Error, reason.Message, NodeId.None, reason.InnerException);
        _unasked.Clear();
        _asked.Clear();
        _confirmed.Clear();
    }

    private void Succeed(List<ReadInput> reads)
    {
        foreach (ReadInput read in reads)
        {
            if (read.IsOver)
                continue;
            _all.End(read);
            read.Succeed();
        }
        Reuse(reads);
    }

    private void Reuse(List<ReadInput> reads)
    {
        reads.Clear();
        if (_spare.Count < SpareMax && reads.Capacity <= SpareReadsMax)
            _spare.Push(reads);
    }

    private void Fail(ReadInput read, RaftKvError error, string message, NodeId leader, Exception? inner = null)
    {
        _all.End(read);
        NodeId? hint = leader == NodeId.None ? null : leader;
        read.Fail(new RaftKvException(message, WriteOutcome.NotApplied, hint, inner) { Error = error });
    }
}
