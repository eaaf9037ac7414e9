namespace RaftKv.Storage.Local;

/// <summary>One caller's batch and its outcome. The thread that writes the batch sets the outcome.</summary>
internal sealed class LocalCommitRequest(LocalBatch batch)
{
    public LocalBatch Batch => batch;

    /// <summary>Whether the outcome is final. It is guarded by the queue's lock.</summary>
    public bool IsDone { get; set; }

    public bool AreConditionsMet { get; set; }

    public bool HasChangedKeys { get; set; }

    public long Revision { get; set; }

    /// <summary>If set, the other results are meaningless.</summary>
    public Exception? Error { get; set; }
}
