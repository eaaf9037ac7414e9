namespace RaftKv.Raft.Reads;

/// <summary>
/// Reads that wait for a quorum to confirm the leader (thesis 6.4). Several rounds may be in flight. Each serves only reads that arrived before it
/// started, because a new leader may have committed writes since then.
/// </summary>
internal sealed class LeaderReadQueue
{
    /// <summary>
    /// The most rounds in flight on a leader, and requests on a follower. Under a steady load, a read waits at most about a sixth of a round trip.
    /// </summary>
    public const int RoundsInFlightMax = 6;

    // In the order of arrival: the reads of each round in flight, and then those that wait for a round.
    private readonly Queue<LeaderReadRequest> _reads = new();
    private readonly Queue<(long Round, LogIndex ReadIndex, int ReadCount)> _rounds = new();
    private int _waitingCount;

    public int Count => _reads.Count;

    /// <summary>Whether reads are waiting, and fewer rounds than the limit are in flight.</summary>
    public bool CanStartRound(int roundsMax) => _waitingCount > 0 && _rounds.Count < roundsMax;

    public void Add(LeaderReadRequest read)
    {
        _reads.Enqueue(read);
        _waitingCount++;
    }

    /// <summary>Assigns all waiting reads to a new round, with the current commit index as their read index.</summary>
    public void StartRound(long round, LogIndex commitIndex)
    {
        _rounds.Enqueue((round, commitIndex, _waitingCount));
        _waitingCount = 0;
    }

    /// <summary>Removes the reads of all rounds up to a confirmed round, and passes each to a callback with its read index.</summary>
    public void CompleteThrough(long confirmedRound, Action<LeaderReadRequest, LogIndex> respond)
    {
        while (_rounds.Count > 0 && _rounds.Peek().Round <= confirmedRound)
        {
            (_, LogIndex readIndex, int readCount) = _rounds.Dequeue();
            for (int i = 0; i < readCount; i++)
                respond(_reads.Dequeue(), readIndex);
        }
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
