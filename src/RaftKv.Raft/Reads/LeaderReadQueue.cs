namespace RaftKv.Raft.Reads;

/// <summary>
/// Reads that wait for a quorum to confirm the leader (thesis 6.4). Several rounds may be in flight. Each serves only reads that arrived before it
/// started, because a new leader may have committed writes since then.
/// </summary>
/// <param name="findReadIndex">
/// Returns the read index of a confirmed round from its number, its commit index and its reported index. Null makes the round wait.
/// </param>
internal sealed class LeaderReadQueue(Func<long, LogIndex, LogIndex, LogIndex?> findReadIndex)
{
    /// <summary>
    /// The most rounds in flight on a leader, and requests on a follower. Under a steady load, a read waits at most about a sixth of a round trip.
    /// </summary>
    public const int RoundsInFlightMax = 6;

    // In the order of arrival: the reads of each round in flight, and then those that wait for a round.
    private readonly Queue<LeaderReadRequest> _reads = new();
    private readonly Queue<(long Round, LogIndex CommitIndex, LogIndex ReportedIndex, int ReadCount)> _rounds = new();
    private int _waitingCount;

    public int Count => _reads.Count;

    /// <summary>Whether reads are waiting, and fewer rounds than the limit are in flight.</summary>
    public bool CanStartRound(int roundsMax) => _waitingCount > 0 && _rounds.Count < roundsMax;

    public void Add(LeaderReadRequest read)
    {
        _reads.Enqueue(read);
        _waitingCount++;
    }

    /// <summary>Assigns all waiting reads to a new round, with the current commit index and the highest reported index.</summary>
    public void StartRound(long round, LogIndex commitIndex, LogIndex reportedIndex)
    {
        _rounds.Enqueue((round, commitIndex, reportedIndex, _waitingCount));
        _waitingCount = 0;
    }

    /// <summary>Removes the reads of all rounds up to a confirmed round, and passes each to a callback with its read index.</summary>
    /// <returns>False if a confirmed round still waits for its read index.</returns>
    public bool CompleteThrough(long confirmedRound, Action<LeaderReadRequest, LogIndex> respond)
    {
        while (_rounds.Count > 0 && _rounds.Peek().Round <= confirmedRound)
        {
            (long round, LogIndex commitIndex, LogIndex reportedIndex, _) = _rounds.Peek();
            if (findReadIndex(round, commitIndex, reportedIndex) is not { } readIndex)
                return false;
            (_, _, _, int readCount) = _rounds.Dequeue();
            for (int i = 0; i < readCount; i++)
                respond(_reads.Dequeue(), readIndex);
        }
        return true;
    }

    /// <summary>Removes and returns all reads. Used when the leader steps down.</summary>
    public List<LeaderReadRequest> TakeAll()
    {
        List<LeaderReadRequest> allReads = [.. _reads];
        _reads.Clear();
        _rounds.Clear();
        _waitingCount = 0;
        return allReads;
    }
}
