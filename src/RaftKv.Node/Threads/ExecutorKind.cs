namespace RaftKv.Node.Threads;

/// <summary>The kinds of a member's work. Each has its own <see cref="Executor"/>, so that a slow one does not delay the others.</summary>
internal enum ExecutorKind
{
    /// <summary>Runs the drivers.</summary>
    Loop,

    /// <summary>Writes and flushes the log.</summary>
    Log,

    /// <summary>Applies committed entries.</summary>
    Apply,

    /// <summary>Writes checkpoints and computes digests, in parallel with applying.</summary>
    Checkpoint,

    /// <summary>Reads the log back, opens snapshots and closes the member. An <c>await</c> in these jobs resumes on the same executor.</summary>
    Work,

    /// <summary>Runs long reads of the state machine.</summary>
    Read,
}
