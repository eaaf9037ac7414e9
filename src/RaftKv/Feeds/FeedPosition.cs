namespace RaftKv;

/// <summary>How far a feed has come. All members deliver the keys of a snapshot, and the changes of a revision, in the same order.</summary>
/// <param name="Revision">The revision of the snapshot, or else the last revision that was delivered completely.</param>
/// <param name="Delivered">The number of the snapshot's keys, or else of the next revision's changes, that were delivered.</param>
/// <param name="IsInSnapshot">Whether the feed is delivering the keys that exist at the revision.</param>
internal readonly record struct FeedPosition(long Revision, long Delivered = 0, bool IsInSnapshot = false)
{
    /// <summary>A position whose cursor causes a reset, also in release 0.11.</summary>
    public static FeedPosition Unresumable { get; } = new(Revision: 0, IsInSnapshot: true);

    /// <summary>The newest revision of which the consumer has seen anything.</summary>
    public long LastSeenRevision => IsInSnapshot || Delivered == 0 ? Revision : Revision + 1;
}
