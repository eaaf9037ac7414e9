using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>Measures commit latency, from queuing a batch for the disk to passing it to the state machine. Owned by the loop.</summary>
internal sealed class CommitLatencyTracker(NodeMetrics metrics)
{
    // Bounds the queue while there is no quorum. Later batches are not timed.
    private const int TrackedBatchesMax = 256;

    private readonly Queue<UncommittedBatch> _uncommittedBatches = new();

    /// <summary>Called when a batch is queued for the disk.</summary>
    public void OnQueuedForDisk(Ready ready)
    {
        if (ready.Persist is not { Entries.Length: > 0 } persistRequest || !metrics.IsCommitLatencyEnabled
            || _uncommittedBatches.Count == TrackedBatchesMax)
            return;
        _uncommittedBatches.Enqueue(new UncommittedBatch(persistRequest.Entries.Span[^1].Index, metrics.GetStartTimestamp()));
    }

    /// <summary>Called when entries are passed to the state machine.</summary>
    public void OnCommitted(LogIndex throughIndex)
    {
        while (_uncommittedBatches.TryPeek(out UncommittedBatch batch) && batch.LastIndex <= throughIndex)
            metrics.RecordCommit(_uncommittedBatches.Dequeue().StartTimestamp);
    }

    private readonly record struct UncommittedBatch(LogIndex LastIndex, long StartTimestamp);
}
