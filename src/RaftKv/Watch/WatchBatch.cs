namespace RaftKv.Watch;

/// <summary>The changes of one or more revisions, in order. The events of one revision are never split across batches.</summary>
public sealed class WatchBatch
{
    /// <summary>All changes up to and including this revision have been delivered. To resume a watch, start at the next revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The changes, ordered by revision and then by their order in the transaction.</summary>
    /// <value>At least one event, unless <see cref="WatchOptions.ReportsProgress"/> is set.</value>
    public required IReadOnlyList<WatchEvent> Events { get; init; }
}
