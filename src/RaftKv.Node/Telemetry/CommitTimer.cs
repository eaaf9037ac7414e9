using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>Measures commit latency, from queuing a batch for the disk to passing it to the state machine. Owned by the loop.</summary>
internal sealed class CommitTimer(NodeMetrics metrics)
{
    // Bounds the queue while there is no quorum. Later batches are not timed.
    private const int BatchesMax = 256;

    private readonly Queue<Batch> _batches = new();

    /// <summary>Called when a batch is queued for the disk.</summary>
    public void Queued(Ready ready)
    {
        if (ready.Persist is not { Entries.Length: > 0 } persist || !metrics.MeasuresCommits || _batches.Count == BatchesMax)
            return;
        _batches.Enqueue(new Batch(persist.Entries.Span[^1].Index, metrics.Start()));
    }

    /// <summary>Called when entries are passed to the state machine.</summary>
    public void Committed(LogIndex through)
    {
        while (_batches.TryPeek(out Batch batch) && batch.Last <= through)
            metrics.Committed(_batches.Dequeue().Start);
    }

    private readonly record struct Batch(LogIndex Last, long Start);
}
