namespace RaftKv.Raft.Reads;

/// <summary>
/// Reads that wait for a quorum to confirm the leader (thesis 6.4). One round is in flight at a time. It serves only reads that arrived before it
/// started, because a new leader may have committed writes since then.
/// </summary>
internal sealed class LeaderReads
{
    private List<LeaderRead> _waiting = [];
    private List<LeaderRead> _asked = [];

    // The reads that the last round served. The next round reuses the list.
    private List<LeaderRead> _served = [];
    private readonly List<LeaderRead> _none = [];
    private long _askedRound;
    private LogIndex _askedIndex;

    public int Count => _waiting.Count + _asked.Count;

    /// <summary>Whether reads are waiting and no round is in flight.</summary>
    public bool CanStart => _waiting.Count > 0 && _asked.Count == 0;

    public void Add(LeaderRead read) => _waiting.Add(read);

    /// <summary>Assigns all waiting reads to a new round, with the current commit index as their read index.</summary>
    public void Start(long round, LogIndex commit)
    {
        Invariant.Check(_asked.Count == 0);
        (_asked, _waiting) = (_waiting, _asked);
        _askedRound = round;
        _askedIndex = commit;
    }

    /// <summary>Returns the reads that a confirmed round serves, if any, and their read index. The list is valid until the next call.</summary>
    public (List<LeaderRead> Reads, LogIndex Index) Confirmed(long round)
    {
        if (_asked.Count == 0 || round < _askedRound)
            return (_none, default);
        _served.Clear();
        (_served, _asked) = (_asked, _served);
        return (_served, _askedIndex);
    }

    /// <summary>Removes and returns all reads. Used when the leader steps down.</summary>
    public List<LeaderRead> TakeAll()
    {
        List<LeaderRead> all = [.. _asked, .. _waiting];
        _asked.Clear();
        _waiting.Clear();
        return all;
    }
}
