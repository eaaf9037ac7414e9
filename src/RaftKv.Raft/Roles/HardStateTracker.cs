namespace RaftKv.Raft.Roles;

/// <summary>Tracks which term and vote have been handed to the disk, and which are durable.</summary>
internal sealed class HardStateTracker(HardState restoredState)
{
    private readonly List<PendingWrite> _pendingWrites = [];
    private HardState _stateSentToDisk = restoredState;
    private HardState _durableState = restoredState;
    private bool _mustWriteCommitIndex;

    public bool IsWriting => _pendingWrites.Count > 0;

    public bool IsDurable(Term term, NodeId votedFor) => _durableState.Term == term && _durableState.VotedFor == votedFor;

    /// <summary>
    /// Whether the hard state needs a write. The commit index is only a hint, so it waits for the next batch unless
    /// <see cref="ForceCommitIndexWrite"/> was called.
    /// </summary>
    public bool MustWrite(Term term, NodeId votedFor) =>
        _stateSentToDisk.Term != term || _stateSentToDisk.VotedFor != votedFor || _mustWriteCommitIndex;

    /// <summary>Forces a write of the new commit index, even if nothing else has changed.</summary>
    public void ForceCommitIndexWrite() => _mustWriteCommitIndex = true;

    /// <summary>Returns the hard state to include in a batch, or null if it has not changed.</summary>
    public HardState? TakeIfChanged(long readyNumber, HardState current)
    {
        if (current == _stateSentToDisk)
            return null;
        if (MustWrite(current.Term, current.VotedFor))
            _pendingWrites.Add(new PendingWrite(readyNumber, current));
        (_stateSentToDisk, _mustWriteCommitIndex) = (current, false);
        return current;
    }

    /// <summary>Records that batches up to a number are durable. Returns true if a required hard state write completed.</summary>
    public bool OnPersisted(long readyNumber)
    {
        if (_pendingWrites.Count == 0)
            return false;
        int completedCount = 0;
        while (completedCount < _pendingWrites.Count && _pendingWrites[completedCount].ReadyNumber <= readyNumber)
            _durableState = _pendingWrites[completedCount++].State;
        _pendingWrites.RemoveRange(0, completedCount);
        return completedCount > 0;
    }

    private readonly record struct PendingWrite(long ReadyNumber, HardState State);
}
