namespace RaftKv.Coordination;

/// <summary>An item that was ready when this process last saw it.</summary>
/// <param name="Id">The item's ID.</param>
/// <param name="Attempts">Its attempts so far, or null if its records have not been read yet.</param>
/// <param name="AttemptRecordRevision">The revision of its attempt record, or 0 if it has none.</param>
/// <param name="Position">Its position, once its records are known.</param>
/// <param name="Ticket">Its ticket, if it is in a group and its records are known.</param>
internal sealed record ReadyQueueItem(
    string Id, DeliveryAttemptRecord? Attempts, long AttemptRecordRevision = 0, QueuePosition Position = default, GroupTicket? Ticket = null)
{
    public static Comparer<ReadyQueueItem> RankComparer { get; } = Comparer<ReadyQueueItem>.Create(static (left, right) =>
        left.Rank == right.Rank ? string.CompareOrdinal(left.Id, right.Id) : QueuePosition.Compare(left.Rank, right.Rank));

    /// <summary>The item's place in the order of deliveries. It is never before the revision in the ID, which stands in for an unknown one.</summary>
    /// <remarks>After two failures, an item ranks as if its last attempt had enqueued it, so it cannot block the others.</remarks>
    public QueuePosition Rank { get; } = NotBefore(
        QueueItemIdCodec.RevisionOf(Id), Attempts?.Count >= 2 ? new QueuePosition(AttemptRecordRevision, int.MaxValue) : Position);

    /// <summary>A watch that has reached this revision has reported every item that was committed before this one.</summary>
    public long CommitRevision => Math.Min(Position.Revision, Ticket?.ModRevision ?? long.MaxValue);

    public static ReadyQueueItem NeverDelivered(string id, long revision) => new(id, default(DeliveryAttemptRecord), Position: new(revision, 0));

    private static QueuePosition NotBefore(long revision, QueuePosition position) => position.Revision < revision ? new(revision, 0) : position;
}
