namespace RaftKv.Watch;

/// <summary>Limits the changes that a watch holds for its consumer. At the limit, the watch throws <see cref="WatchOverflowException"/>.</summary>
internal interface IWatchBufferBudget
{
    /// <summary>The size of the largest revision that an embedded store reads from its history for the watch.</summary>
    long RevisionBytesMax { get; }

    /// <summary>Accounts for a change that a client has received. Returns false if there is no room for it.</summary>
    bool TryBuffer(WatchEvent change);

    /// <summary>Called for buffered changes that were delivered or dropped.</summary>
    void Unbuffer(IReadOnlyList<WatchEvent> changes);
}
