using RaftKv.Watch;

namespace RaftKv;

/// <summary>The events that one feed has read and not delivered, and its share of the <see cref="FeedMemoryBudget"/>.</summary>
/// <param name="budget">The budget of the feed's store.</param>
/// <param name="abortConsumer">Closes the consumer's connection, if it has one.</param>
internal sealed class FeedBuffer(FeedMemoryBudget budget, Action? abortConsumer) : IWatchBufferBudget
{
    /// <summary>Small enough that a batch of even the shortest keys needs almost no room in the budget.</summary>
    public const int BatchBytesMax = 4 * 1024;

    // Guards _watchBytes, which a client's watch stream changes beside the feed.
    private readonly Lock _lock = new();
    private long _watchBytes;
    private long _chunkBytes;
    private bool _isShared;

    /// <summary>The current chunk. The budget can take a shared one away at any time, so keep no reference to it while the consumer runs.</summary>
    public FeedChunk? Chunk { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the consumer took the last shared chunk without stalling.</summary>
    public bool HasKeptPace { get; private set; }

    public long RevisionBytesMax => 2 * 1024 * 1024;

    /// <summary>Creates the options of a watch whose memory counts as this buffer's.</summary>
    public WatchOptions CreateWatchOptions(long afterRevision, ProgressDemand demand) => new()
    {
        FromRevision = afterRevision + 1,
        ReportsProgress = true,
        ProgressDemand = demand,
        RequiresLeader = true,
        BatchBytesMax = BatchBytesMax,
        BufferBudget = this,
    };

    public void AbortConsumer() => abortConsumer?.Invoke();

    /// <summary>Replaces the current chunk with room for one that is about to be read. Returns false if there is no room.</summary>
    public bool TryReserve(long bytes)
    {
        ReleaseChunk();
        return budget.TryResizeReadAhead(ref _chunkBytes, bytes);
    }

    /// <summary>Replaces the current chunk or reservation. Returns false, and holds nothing, if there is no room.</summary>
    public bool TryHold(FeedChunk chunk)
    {
        if (!budget.TryResizeReadAhead(ref _chunkBytes, chunk.Bytes + chunk.SendingBytes))
        {
            ReleaseChunk();
            return false;
        }
        Chunk = chunk;
        return true;
    }

    /// <summary>Replaces the current chunk with a shared one, and waits for room if necessary.</summary>
    public Task HoldSharedAsync(object key, Func<Task<FeedChunk>> read, CancellationToken cancellationToken)
    {
        ReleaseChunk();
        _isShared = true;
        return budget.HoldSharedAsync(this, key, read, cancellationToken);
    }

    public void ReleaseChunk()
    {
        if (_isShared)
            HasKeptPace = budget.ReleaseShared(this);
        _isShared = false;
        Chunk = null;
        budget.TryResizeReadAhead(ref _chunkBytes, 0);
    }

    public bool TryBuffer(WatchEvent change)
    {
        lock (_lock)
            return budget.TryResizeReadAhead(ref _watchBytes, _watchBytes + FeedChunk.SizeOf(change));
    }

    public void Unbuffer(IReadOnlyList<WatchEvent> changes)
    {
        long bytes = changes.Count == 0 ? 0 : changes.Sum(FeedChunk.SizeOf);
        lock (_lock)
            budget.TryResizeReadAhead(ref _watchBytes, _watchBytes - bytes);
    }

    /// <summary>Releases everything. Call it when the feed's watch has ended.</summary>
    public void Clear()
    {
        ReleaseChunk();
        lock (_lock)
            budget.TryResizeReadAhead(ref _watchBytes, 0);
    }
}
