using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// The changes of each revision, combined from all watches in a history. Every revision from <see cref="First"/> to <see cref="Last"/> was delivered
/// to at least one watch.
/// </summary>
internal sealed class RevisionLog
{
    // Indexed from the lowest delivered revision. An element is null if no watch delivered its revision.
    private readonly DeliveredRevision?[] _revisions = [];
    private readonly long _lowestRevision;

    /// <summary>Gathers what the watches of a history delivered.</summary>
    public RevisionLog(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<WatchDelivered> deliveries = [.. history.Events.OfType<WatchDelivered>().Where(batch => batch.Changes.Count > 0)];
        if (deliveries.Count > 0)
        {
            _lowestRevision = deliveries.Min(batch => batch.Changes.Min(change => change.Revision));
            _revisions = new DeliveredRevision?[deliveries.Max(batch => batch.Changes.Max(change => change.Revision)) - _lowestRevision + 1];
        }
        foreach (WatchDelivered batch in deliveries)
            AddBatch(batch);
        Last = Math.Max(1, _lowestRevision + _revisions.Length - 1);
        First = Last;
        while (this[First - 1] is not null)
            First--;
    }

    /// <summary>The first revision of the gapless range that ends at <see cref="Last"/>.</summary>
    public long First { get; }

    /// <summary>The last revision that was delivered, or 1 (the empty store's revision) if there was none.</summary>
    public long Last { get; }

    /// <summary>Whether every change since the store was empty is known.</summary>
    public bool IsComplete => First <= 2;

    /// <summary>The changes of a revision, and the watch that delivered them first. Null if no watch delivered them.</summary>
    public (string Watch, IReadOnlyList<HistoryChange> Changes)? this[long revision]
    {
        get
        {
            long index = revision - _lowestRevision;
            return index >= 0 && index < _revisions.Length && _revisions[index] is { } entry ? (entry.FirstDelivery.Actor, entry.Changes) : null;
        }
    }

    /// <summary>Every change, ascending by revision.</summary>
    public IEnumerable<HistoryChange> Changes => _revisions.OfType<DeliveredRevision>().SelectMany(entry => entry.Changes);

    // Keep all changes from the first batch that delivers a revision, and ignore later batches.
    private void AddBatch(WatchDelivered batch)
    {
        foreach (HistoryChange change in batch.Changes)
        {
            ref DeliveredRevision? entry = ref _revisions[change.Revision - _lowestRevision];
            entry ??= new DeliveredRevision(batch);
            if (entry.FirstDelivery == batch)
                entry.Changes.Add(change);
        }
    }

    private sealed class DeliveredRevision(WatchDelivered first)
    {
        public WatchDelivered FirstDelivery => first;

        public List<HistoryChange> Changes { get; } = new(1);
    }
}
