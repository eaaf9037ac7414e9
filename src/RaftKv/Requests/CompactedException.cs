namespace RaftKv;

/// <summary>The requested revision was compacted. Nothing was changed. Read the current state, and continue from its revision.</summary>
public sealed class CompactedException(long requestedRevision, long compactedRevision)
    : Exception($"Revision {requestedRevision} has been compacted: history is kept from revision {compactedRevision} on.")
{
    private string? Reason { get; init; }

    /// <inheritdoc/>
    public override string Message => Reason ?? base.Message;

    /// <summary>The revision that was requested.</summary>
    public long RequestedRevision => requestedRevision;

    /// <summary>The oldest revision that can still be read.</summary>
    public long CompactedRevision => compactedRevision;

    /// <summary>
    /// Creates the error for a revision that is too large to deliver to a watch. The consumer recovers in the same way as after a compaction.
    /// </summary>
    internal static CompactedException TooLarge(long revision, long bytesMax) => new(revision, revision + 1)
    {
        Reason = $"The changes of revision {revision} exceed the {bytesMax} bytes that MemoryBudgetBytes allows for them. "
            + "Read the range again, and watch from its revision.",
    };
}
