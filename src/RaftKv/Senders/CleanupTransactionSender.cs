using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Lets an application's transaction use the reserve of a full store, if its only puts belong to the deletion of queue items.</summary>
internal static class CleanupTransactionSender
{
    public static bool Applies(Transaction? transaction) =>
        transaction is { HasPut: true, HasOrdinaryPut: false } && ReservedSpaceAccessScope.CurrentReason == ReservedSpaceAccessReason.None;

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<TransactionResult> SendAsync(IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken)
    {
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.FreesSpace);
        return await store.TransactAsync(transaction, cancellationToken).InPlace();
    }
}
