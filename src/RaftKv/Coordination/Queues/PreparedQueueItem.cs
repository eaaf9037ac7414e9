using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The writes that add one item, for any place in a transaction.</summary>
internal sealed class PreparedQueueItem(QueueKeyLayout keyLayout, string id, ReadOnlyMemory<byte> value, Operation? tracePut)
    : PreparedEnqueue(keyLayout.QueueName, id, QueueItemIdCodec.GroupOf(id))
{
    protected override Operation BuildWrites(int index, bool opensGroup, string[] siblingIds)
    {
        PutOperation valuePut = new(keyLayout.ValuesOf(Id).Key(Id), value, PutOptions.Default) { OptionalPut = tracePut };
        if (Group is not null)
            return keyLayout.Groups.OperationToAdd(Id, valuePut, index, opensGroup, siblingIds);
        if (index == 0)
            return valuePut;
        Operation indexPut = Operation.Put(keyLayout.Attempts.Key(Id + QueueKeyLayout.IndexKeySuffix), QueuePosition.EncodeIndex(index));
        return Operation.Nested(Transaction.Always(valuePut, indexPut));
    }

    protected override Operation BuildGroupOpening() =>
        Group is null ? throw new UnreachableException() : keyLayout.Groups.OperationToOpenVacant(Id);
}
