namespace RaftKv.Raft.Roles;

/// <summary>Tracks which term and vote have been handed to the disk, and which are durable.</summary>
internal sealed class HardStateWriter(HardState restored)
{
    private readonly List<PendingWrite> _writes = [];
    private HardState _handedOut = restored;
    private HardState _durable = restored;
    private bool _mustWriteCommit;

    public bool IsWriting => _writes.Count > 0;

    public bool IsDurable(Term term, NodeId votedFor) => _durable.Term == term && _durable.VotedFor == votedFor;

    /// <summary>
    /// Whether the hard state needs a write. The commit index is only a hint, so it waits for the next batch unless <see cref="ForceCommitWrite"/>
    /// was called.
    /// </summary>
    public bool MustWrite(Term term, NodeId votedFor) => _handedOut.Term != term || _handedOut.VotedFor != votedFor || _mustWriteCommit;

    /// <summary>Forces a write of the new commit index, even if nothing else has changed.</summary>
    public void ForceCommitWrite() => _mustWriteCommit = true;

    /// <summary>Returns the hard state to include in a batch, or null if it has not changed.</summary>
    public HardState? Take(long number, HardState current)
    {
        if (current == _handedOut)
            return null;
        if (MustWrite(current.Term, current.VotedFor))
            _writes.Add(new PendingWrite(number, current));
        (_handedOut, _mustWriteCommit) = (current, false);
        return current;
    }

    /// <summary>Records that batches up to a number are durable. Returns true if a required hard state write completed.</summary>
    public bool Persisted(long number)
    {
        if (_writes.Count == 0)
            return false;
        int done = 0;
        while (done < _writes.Count && _writes[done].Number <= number)
            _durable = _writes[done++].State;
        _writes.RemoveRange(0, done);
        return done > 0;
    }

    private readonly record struct PendingWrite(long Number, HardState State);
}
