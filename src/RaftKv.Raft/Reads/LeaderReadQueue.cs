namespace RaftKv.Raft.Reads;

/// <summary>
/// Reads that wait for a quorum to confirm the leader (thesis 6.4). One round is in flight at a time. It serves only reads that arrived before it
/// started, because a new leader may have committed writes since then.
/// </summary>
internal sealed class LeaderReadQueue
{
    private List<LeaderReadRequest> _waitingReads = [];
    private List<LeaderReadRequest> _inFlightReads = [];

    // The reads that the last round served. The next round reuses the list.
    private List<LeaderReadRequest> _confirmedReads = [];
    private readonly List<LeaderReadRequest> _emptyList = [];
    private long _inFlightHeartbeatRound;
    private LogIndex _inFlightReadIndex;

    public int Count => _waitingReads.Count + _inFlightReads.Count;

    /// <summary>Whether reads are waiting and no round is in flight.</summary>
    public bool CanStartHeartbeatRound => _waitingReads.Count > 0 && _inFlightReads.Count == 0;

    public void Add(LeaderReadRequest read) => _waitingReads.Add(read);

    /// <summary>Assigns all waiting reads to a new round, with the current commit index as their read index.</summary>
    public void StartRound(long round, LogIndex commitIndex)
    {
        Invariant.Check(_inFlightReads.Count == 0);
        (_inFlightReads, _waitingReads) = (_waitingReads, _inFlightReads);
        _inFlightHeartbeatRound = round;
        _inFlightReadIndex = commitIndex;
    }

    /// <summary>Returns the reads that a confirmed round serves, if any, and their read index. The list is valid until the next call.</summary>
    public (List<LeaderReadRequest> Reads, LogIndex Index) TakeConfirmed(long confirmedRound)
    {
        if (_inFlightReads.Count == 0 || confirmedRound < _inFlightHeartbeatRound)
            return (_emptyList, default);
        _confirmedReads.Clear();
        (_confirmedReads, _inFlightReads) = (_inFlightReads, _confirmedReads);
        return (_confirmedReads, _inFlightReadIndex);
    }

    /// <summary>Removes and returns all reads. Used when the leader steps down.</summary>
    public List<LeaderReadRequest> TakeAll()
    {
        List<LeaderReadRequest> allReads = [.. _inFlightReads, .. _waitingReads];
        _inFlightReads.Clear();
        _waitingReads.Clear();
        return allReads;
    }
}
