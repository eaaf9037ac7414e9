namespace RaftKv.Raft.Roles;

/// <summary>Tracks which term and vote have been handed to the disk, and which are durable.</summary>
internal sealed class HardStateTracker(HardState restored)
{
    private readonly List<PendingWrite> _writes = [];
    private HardState _submitted = restored;
    private HardState _durable = restored;
    private bool _mustWriteCommit;

    public bool IsWriting => _writes.Count > 0;

    public bool IsDurable(Term term, NodeId votedFor) => _durable.Term == term && _durable.VotedFor == votedFor;

    /// <summary>
    /// Whether the hard state needs a write. The commit index is only a hint, so it waits for the next batch unless <see cref="ForceCommitWrite"/>
    /// was called.
    /// </summary>
    public bool MustWrite(Term term, NodeId votedFor) => _submitted.Term != term || _submitted.VotedFor != votedFor || _mustWriteCommit;

    /// <summary>Forces a write of the new commit index, even if nothing else has changed.</summary>
    public void ForceCommitWrite() => _mustWriteCommit = true;

    /// <summary>Returns the hard state to include in a batch, or null if it has not changed.</summary>
    public HardState? TakeIfChanged(long readyNumber, HardState current)
    {
        if (current == _submitted)
            return null;
        if (MustWrite(current.Term, current.VotedFor))
            _writes.Add(new PendingWrite(readyNumber, current));
        (_submitted, _mustWriteCommit) = (current, false);
        return current;
    }

    /// <summary>Records that batches up to a number are durable. Returns true if a required hard state write completed.</summary>
    public bool OnPersisted(long readyNumber)
    {
        if (_writes.Count == 0)
            return false;
        int completedCount = 0;
        while (completedCount < _writes.Count && _writes[completedCount].ReadyNumber <= readyNumber)
            _durable = _writes[completedCount++].State;
        _writes.RemoveRange(0, completedCount);
        return completedCount > 0;
    }

    private readonly record struct PendingWrite(long ReadyNumber, HardState State);
}
