namespace RaftKv.Storage.Local;

/// <summary>One caller's batch and its outcome. The thread that writes the batch sets the outcome.</summary>
internal sealed class LocalCommitRequest(LocalBatch batch)
{
    public LocalBatch Batch => batch;

    public int Bytes { get; } = batch.Changes.Length;

    /// <summary>Whether the outcome is final. It is guarded by the queue's lock.</summary>
    public bool IsDone { get; set; }

    /// <summary>Reports the final outcome to an asynchronous caller, without running the caller's code. Null if the caller blocks.</summary>
    public Action? OnDone { get; set; }

    /// <summary>The request's place among the waiting requests, to which it belongs until a writer takes it.</summary>
    public LinkedListNode<LocalCommitRequest> Node => field ??= new(this);

    public bool AreConditionsMet { get; set; }

    public bool HasChangedKeys { get; set; }

    public long Revision { get; set; }

    /// <summary>If set, the other results are meaningless.</summary>
    public Exception? Error { get; set; }
}
