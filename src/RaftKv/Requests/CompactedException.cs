namespace RaftKv;

/// <summary>
/// The requested revision was compacted, or a requested value was dropped from it. Nothing was changed. Read the current state, and continue from its
/// revision.
/// </summary>
public sealed class CompactedException(long requestedRevision, long compactedRevision)
    : Exception($"Revision {requestedRevision} has been compacted: history is kept from revision {compactedRevision} on.")
{
    private string? MessageOverride { get; init; }

    /// <inheritdoc/>
    public override string Message => MessageOverride ?? base.Message;

    /// <summary>The revision that was requested.</summary>
    public long RequestedRevision => requestedRevision;

    /// <summary>The oldest revision that can still be read.</summary>
    public long CompactedRevision => compactedRevision;

    /// <summary>The key whose old value was dropped, or null if that is not known to be the reason.</summary>
    internal string? KeyOfDroppedValue { get; private init; }

    /// <summary>For a read of a value that the history does not keep. The key is null if the server has not reported it.</summary>
    internal static CompactedException ForDroppedValue(long revision, long readableRevision, string? key) => new(revision, readableRevision)
    {
        KeyOfDroppedValue = key,
        MessageOverride = (key is null
            ? $"Revision {revision} has been compacted, or a value in the range was dropped from the history"
            : $"The value of '{key}' at revision {revision} was dropped from the history") + " (DropOldValuesAsync). Read the current revision.",
    };

    /// <summary>For a watch whose cluster was restored. The consumer recovers in the same way as after a compaction.</summary>
    internal static CompactedException ForChangedHistory(long revision, long currentRevision) => new(revision, currentRevision)
    {
        MessageOverride =
            $"The cluster was restored, so the watch cannot continue at revision {revision}. The store is now at revision {currentRevision}. Read "
            + "the range again, and watch from the revision of that read.",
    };

    /// <summary>
    /// Creates the error for a revision that is too large to deliver to a watch. The consumer recovers in the same way as after a compaction.
    /// </summary>
    internal static CompactedException ForOversizedRevision(long revision, long bytesMax) => new(revision, revision + 1)
    {
        MessageOverride =
            $"The changes of revision {revision} exceed the {bytesMax} bytes that MemoryBudgetBytes allows for them. Read the range again, and "
            + "watch from the revision of that read.",
    };
}
