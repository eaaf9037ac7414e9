namespace RaftKv.Raft.Reads;

/// <summary>
/// Reads that wait for a quorum to confirm the leader (thesis 6.4). One round is in flight at a time. It serves only reads that arrived before it
/// started, because a new leader may have committed writes since then.
/// </summary>
internal sealed class LeaderReadQueue
{
    private List<LeaderReadRequest> _waiting = [];
    private List<LeaderReadRequest> _inFlight = [];

    // The reads that the last round served. The next round reuses the list.
    private List<LeaderReadRequest> _served = [];
    private readonly List<LeaderReadRequest> _empty = [];
    private long _inFlightRound;
    private LogIndex _inFlightIndex;

    public int Count => _waiting.Count + _inFlight.Count;

    /// <summary>Whether reads are waiting and no round is in flight.</summary>
    public bool CanStartRound => _waiting.Count > 0 && _inFlight.Count == 0;

    public void Add(LeaderReadRequest read) => _waiting.Add(read);

    /// <summary>Assigns all waiting reads to a new round, with the current commit index as their read index.</summary>
    public void StartRound(long round, LogIndex commit)
    {
        Invariant.Check(_inFlight.Count == 0);
        (_inFlight, _waiting) = (_waiting, _inFlight);
        _inFlightRound = round;
        _inFlightIndex = commit;
    }

    /// <summary>Returns the reads that a confirmed round serves, if any, and their read index. The list is valid until the next call.</summary>
    public (List<LeaderReadRequest> Reads, LogIndex Index) TakeConfirmed(long round)
    {
        if (_inFlight.Count == 0 || round < _inFlightRound)
            return (_empty, default);
        _served.Clear();
        (_served, _inFlight) = (_inFlight, _served);
        return (_served, _inFlightIndex);
    }

    /// <summary>Removes and returns all reads. Used when the leader steps down.</summary>
    public List<LeaderReadRequest> TakeAll()
    {
        List<LeaderReadRequest> all = [.. _inFlight, .. _waiting];
        _inFlight.Clear();
        _waiting.Clear();
        return all;
    }
}
