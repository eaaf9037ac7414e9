namespace RaftKv.Watch;

/// <summary>The next changes, or the end, of one watch in a <see cref="WatchSet"/>.</summary>
public sealed class WatchNews
{
    /// <summary>The ID that the watch was added with.</summary>
    public required long Id { get; init; }

    /// <summary>The changes; null when the watch has ended.</summary>
    public WatchBatch? Batch { get; init; }

    /// <summary>Set if the watch has ended because its next revision was compacted. Otherwise null.</summary>
    public CompactedException? Ended { get; init; }

    /// <summary>The watch, and the revision from which the changes were read.</summary>
    internal (Watcher? Watcher, long From) WatcherAndStartRevision { get; init; }
}
