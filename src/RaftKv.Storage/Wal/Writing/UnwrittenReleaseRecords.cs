namespace RaftKv.Storage.Wal;

/// <summary>The log's own records for the next write: releases, and the oldest segment still needed.</summary>
internal sealed class UnwrittenReleaseRecords
{
    public WalBatch Batch { get; } = new();

    /// <summary>Groups whose release is in the batch.</summary>
    public List<WalGroupIndex> ReleasedGroups { get; } = [];

    /// <summary>The oldest segment needed once the batch is durable; 0 when that did not change.</summary>
    public long NewOldestNeededSegment { get; set; }
}
