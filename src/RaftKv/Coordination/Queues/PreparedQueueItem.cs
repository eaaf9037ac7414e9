using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The writes that add one item. They depend on the other items of its transaction, so <see cref="EnqueueOrderer"/> chooses them.</summary>
internal sealed class PreparedQueueItem(QueueKeyLayout keyLayout, string id, ReadOnlyMemory<byte> value, Operation? tracePut)
{
    /// <summary>The highest index that an item can have in its transaction.</summary>
    public const int IndexMax = ushort.MaxValue;

    public string QueueName => keyLayout.QueueName;

    public string Id => id;

    public string? Group { get; } = QueueItemIdCodec.GroupOf(id);

    /// <summary>Returns the operation that adds the item.</summary>
    /// <param name="index">The items of one commit are delivered by this index, and then by their IDs.</param>
    /// <param name="opensGroup">Whether the operation opens the item's group if that is empty. A branch may do that only once for a group.</param>
    /// <param name="siblingIds">Items of the same group and transaction. If one of them is stored, the transaction is a repeat.</param>
    public Operation ToOperation(int index = 0, bool opensGroup = true, string[]? siblingIds = null)
    {
        Operation operation = BuildWrites(index, opensGroup, siblingIds ?? []);
        operation.Mark = new EnqueueMark(this, index, opensGroup, AddsItem: true, siblingIds);
        return operation;
    }

    /// <summary>Returns an operation that only opens the item's group.</summary>
    public Operation ToGroupOpening()
    {
        Operation operation = Group is null ? throw new UnreachableException() : keyLayout.Groups.OperationToOpenVacant(Id);
        operation.Mark = new EnqueueMark(this, Index: 0, OpensGroup: true, AddsItem: false);
        return operation;
    }

    private Operation BuildWrites(int index, bool opensGroup, string[] siblingIds)
    {
        PutOperation valuePut = new(keyLayout.ValuesOf(Id).Key(Id), value, PutOptions.Default) { OptionalPut = tracePut };
        if (Group is not null)
            return keyLayout.Groups.OperationToAdd(Id, valuePut, index, opensGroup, siblingIds);
        if (index == 0)
            return valuePut;
        Operation indexPut = Operation.Put(keyLayout.Attempts.Key(Id + QueueKeyLayout.IndexKeySuffix), QueuePosition.EncodeIndex(index));
        return Operation.Nested(Transaction.Always(valuePut, indexPut));
    }
}
