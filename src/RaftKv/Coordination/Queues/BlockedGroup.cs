namespace RaftKv.Coordination;

/// <summary>A group whose first item has failed. Its other items wait until that item is completed or deleted.</summary>
public sealed class BlockedGroup
{
    private const byte DeadMarker = (byte)'d';
    private const byte RetriedMarker = (byte)'r';

    internal BlockedGroup(string itemId, KeyValue pair)
    {
        DeliveryAttemptRecord record = DeliveryAttemptRecord.Parse(pair.LenientValueText is [_, .. var text] ? text : null);
        (Group, ItemId, Attempts, Reason) = (QueueItemIdCodec.GroupOf(itemId) ?? "", itemId, record.Count, record.Reason);
        IsDeadLetter = pair.Value.Span is [DeadMarker, ..];
    }

    /// <summary>The group's name.</summary>
    public string Group { get; }

    /// <summary>The ID of the item that blocks the group.</summary>
    public string ItemId { get; }

    /// <summary>Whether the item is a dead letter, which you must requeue or delete. Otherwise it is retried.</summary>
    public bool IsDeadLetter { get; }

    /// <summary>The number of the item's last failed attempt.</summary>
    public int Attempts { get; }

    /// <summary>Why that attempt failed, or null if no reason was given.</summary>
    public string? Reason { get; }

    internal static byte[] Encode(DeliveryAttemptRecord record, bool isDead) => [isDead ? DeadMarker : RetriedMarker, .. record.Encode()];
}
