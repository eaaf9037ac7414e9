namespace RaftKv.Transactions;

/// <summary>A queue item whose writes depend on the other items of its transaction. <see cref="EnqueueOrderer"/> chooses them.</summary>
internal abstract class PreparedEnqueue(string queueName, string id, string? group)
{
    /// <summary>The highest index that an item can have in its transaction.</summary>
    public const int IndexMax = ushort.MaxValue;

    public string QueueName => queueName;

    public string Id => id;

    public string? Group => group;

    /// <summary>Returns the operation that adds the item.</summary>
    /// <param name="index">The items of one commit are delivered by this index, and then by their IDs.</param>
    /// <param name="opensGroup">Whether the operation opens the item's group if that is empty. A branch may do that only once for a group.</param>
    /// <param name="siblingIds">Items of the same group and transaction. If one of them is stored, the transaction is a repeat.</param>
    public Operation ToOperation(int index = 0, bool opensGroup = true, string[]? siblingIds = null)
    {
        Operation operation = BuildWrites(index, opensGroup, siblingIds ?? []);
        operation.Enqueue = new EnqueueMark(this, index, opensGroup, AddsItem: true, siblingIds);
        return operation;
    }

    /// <summary>Returns an operation that only opens the item's group.</summary>
    public Operation ToGroupOpening()
    {
        Operation operation = BuildGroupOpening();
        operation.Enqueue = new EnqueueMark(this, Index: 0, OpensGroup: true, AddsItem: false);
        return operation;
    }

    protected abstract Operation BuildWrites(int index, bool opensGroup, string[] siblingIds);

    protected abstract Operation BuildGroupOpening();
}

/// <summary>What an operation of a <see cref="PreparedEnqueue"/> was built from.</summary>
internal sealed record EnqueueMark(PreparedEnqueue Item, int Index, bool OpensGroup, bool AddsItem, string[]? SiblingIds = null);
