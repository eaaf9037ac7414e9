namespace RaftKv.Coordination;

/// <summary>An item that was ready when this process last saw it.</summary>
/// <param name="Id">The item's ID.</param>
/// <param name="Attempts">Its attempts so far, or null if its records have not been read yet.</param>
/// <param name="AttemptRecordRevision">The revision of its attempt record, or 0 if it has none.</param>
/// <param name="Position">Where it has entered the queue, if that is known. For an item of a group, that is where it has got its ticket.</param>
/// <param name="Ticket">Its ticket, if it is in a group and its records are known.</param>
/// <param name="ReturnRevision">The revision at which this process saw its claim end, or 0.</param>
/// <param name="TurnRevision">For a requeued dead letter, the revision at which the previous one of its group has left, or 0.</param>
internal sealed record ReadyQueueItem(
    string Id, DeliveryAttemptRecord? Attempts, long AttemptRecordRevision = 0, QueuePosition Position = default, GroupTicket? Ticket = null,
    long ReturnRevision = 0, long TurnRevision = 0)
{
    public static Comparer<ReadyQueueItem> RankComparer { get; } = Comparer<ReadyQueueItem>.Create(static (left, right) =>
        left.Rank == right.Rank ? string.CompareOrdinal(left.Id, right.Id) : QueuePosition.Compare(left.Rank, right.Rank));

    /// <summary>The item's place in the order of deliveries. It is never before the revision in the ID, which stands in for an unknown one.</summary>
    /// <remarks>
    /// After two failures, an item ranks as if its last attempt had enqueued it, so it cannot block the others. A postponed item ranks as if the end
    /// of its delay had.
    /// </remarks>
    public QueuePosition Rank { get; } = NotBefore(
        Math.Max(QueueItemIdCodec.RevisionOf(Id), TurnRevision),
        Attempts is { IsPostponed: true } ? new QueuePosition(Math.Max(AttemptRecordRevision, ReturnRevision), int.MaxValue)
        : Attempts?.Count >= 2 ? new QueuePosition(AttemptRecordRevision, int.MaxValue)
        : Position);

    /// <summary>Whether reading the item's records cannot move it to a later revision.</summary>
    public bool IsRankKnown => Position != default;

    /// <summary>A watch that has reached this revision has reported every item that has entered the queue before this one.</summary>
    public long CommitRevision => Position.Revision;

    public static ReadyQueueItem NeverDelivered(string id, long revision) => new(id, default(DeliveryAttemptRecord), Position: new(revision, 0));

    /// <summary>A ticket that was passed on joins the end of the queue, so that the groups take turns.</summary>
    public static QueuePosition PositionOf(GroupTicket ticket) => NotBefore(ticket.CreateRevision, ticket.Position);

    private static QueuePosition NotBefore(long revision, QueuePosition position) => position.Revision < revision ? new(revision, 0) : position;
}
