using RaftKv.Storage;

namespace RaftKv.Coordination;

/// <summary>An item that has used all its attempts. It is not delivered unless you call <see cref="Queues.RequeueDeadLetterAsync"/>.</summary>
public sealed class DeadLetter
{
    internal DeadLetter(string id, ReadOnlyMemory<byte> value, DeliveryAttemptRecord record) =>
        (Id, Value, Attempts, Reason) = (id, value, record.Count, record.Reason);

    /// <summary>Identifies the dead letter within its queue.</summary>
    public string Id { get; }

    /// <inheritdoc cref="QueueItem.Group"/>
    public string? Group => QueueItemIdCodec.GroupOf(Id);

    /// <summary>The value that was enqueued.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span);

    /// <summary>How often the item was delivered.</summary>
    public int Attempts { get; }

    /// <summary>The last consumer's reason, or a note that its attempt did not finish. Null if it abandoned the item without one.</summary>
    public string? Reason { get; }
}
