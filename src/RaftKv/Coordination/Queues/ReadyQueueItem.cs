namespace RaftKv.Coordination;

/// <summary>An item that was ready when this process last saw it.</summary>
/// <param name="Id">The item's ID.</param>
/// <param name="Attempts">Its attempts so far, or null if its records have not been read yet.</param>
/// <param name="AttemptRecordRevision">The revision of its attempt record, or 0 if it has none.</param>
internal sealed record ReadyQueueItem(string Id, DeliveryAttemptRecord? Attempts, long AttemptRecordRevision = 0)
{
    public static Comparer<ReadyQueueItem> SortKeyComparer { get; } =
        Comparer<ReadyQueueItem>.Create(static (left, right) => string.CompareOrdinal(left.SortKey, right.SortKey));

    /// <summary>Sorts like an ID. After two failures, an item ranks as if its last attempt had enqueued it, so it cannot block the others.</summary>
    public string SortKey { get; } = Attempts?.Count >= 2
        ? QueueItemIdCodec.Create(new UInt128((ulong)AttemptRecordRevision, 0), dueAt: null) + Id
        : Id;

    public static ReadyQueueItem NeverDelivered(string id) => new(id, default(DeliveryAttemptRecord));
}
