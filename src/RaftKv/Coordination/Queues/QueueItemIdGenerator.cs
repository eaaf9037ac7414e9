namespace RaftKv.Coordination;

/// <summary>Creates item IDs. Those with the same revision sort in the order of the calls.</summary>
/// <remarks>
/// An item is committed after the revision in its ID. So a reader that goes by IDs knows when it has seen all earlier commits. An older revision only
/// makes that reader read further ahead, but a future one would hold the item behind later commits. An ID therefore never takes the revision of
/// an earlier call, which may have reached another store through a decorator, or a cluster that has since been replaced.
/// </remarks>
internal sealed class QueueItemIdGenerator(IKeyValueStore store)
{
    private const int RecentRevisionsMax = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, EnqueueSequence> _sequencesByRevision = [];
    private readonly Queue<long> _recentRevisions = [];

    /// <param name="revision">A revision that the store has reached.</param>
    public EnqueueSequence SequenceOf(long revision)
    {
        lock (_lock)
        {
            if (_sequencesByRevision.TryGetValue(revision, out EnqueueSequence? sequence))
                return sequence;
            if (_recentRevisions.Count == RecentRevisionsMax)
                _sequencesByRevision.Remove(_recentRevisions.Dequeue());
            _recentRevisions.Enqueue(revision);
            return _sequencesByRevision[revision] = new EnqueueSequence(revision);
        }
    }

    /// <param name="sequence">The result of <see cref="SequenceOf"/>.</param>
    /// <param name="dueAt">When the item was first due.</param>
    public string NextId(EnqueueSequence sequence, DateTimeOffset? dueAt) =>
        QueueItemIdCodec.Create(sequence.NextPosition(StoreContext.Of(store).NextRandom()), dueAt);
}
