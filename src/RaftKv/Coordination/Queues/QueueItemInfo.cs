using RaftKv.Storage;

namespace RaftKv.Coordination;

/// <summary>Describes a queue item.</summary>
public sealed class QueueItemInfo
{
    private readonly QueueItemClaimRecord _claim;

    internal QueueItemInfo(string id, ReadOnlyMemory<byte> value, QueueItemClaimRecord claim, DeliveryAttemptRecord record, DateTimeOffset now)
    {
        (Id, Value, _claim, Attempts, Reason) = (id, value, claim, record.Count, record.Reason);
        IsOverdue = State == QueueItemState.Running && now > claim.DueOrOverdueAt;
    }

    /// <inheritdoc cref="QueueItem.Id"/>
    public string Id { get; }

    /// <summary>The item's state.</summary>
    public QueueItemState State => _claim.State;

    /// <inheritdoc cref="QueueItem.Group"/>
    public string? Group => QueueItemIdCodec.GroupOf(Id);

    /// <summary>The value that was enqueued.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span);

    /// <summary>How often the item was delivered, including a running attempt.</summary>
    public int Attempts { get; }

    /// <summary>Why the last attempt failed. Null while the item is running, or if no reason was given.</summary>
    public string? Reason { get; }

    /// <summary>The replica that runs the item. Null in the other states, or if the replica runs an earlier release.</summary>
    public string? Replica => State == QueueItemState.Running ? _claim.ReplicaOrDateMarker : null;

    /// <summary>When the item entered its state. Null if it is ready or waiting, or if an earlier release wrote the state.</summary>
    public DateTimeOffset? Since => _claim.StateEnteredAt;

    /// <summary>When a delayed item is due. Null in the other states, and for a retry that an earlier release has delayed.</summary>
    public DateTimeOffset? DueTime =>
        State != QueueItemState.Delayed ? null : _claim.DueOrOverdueAt ?? (Attempts == 0 ? QueueItemIdCodec.DueTimeOf(Id) : null);

    /// <summary>Whether the attempt has run for longer than its handler's timeout, or for more than 15 minutes if there is no timeout.</summary>
    public bool IsOverdue { get; }
}
