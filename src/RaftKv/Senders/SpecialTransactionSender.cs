using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Chooses the sender for a transaction that cannot be sent as it is. Each sender calls the store again, with one need fewer.</summary>
internal static class SpecialTransactionSender
{
    public static bool Applies(Transaction? transaction) =>
        transaction is { MayNeedPacking: true } or { OptionalPutDepth: > 0 } || CleanupTransactionSender.Applies(transaction);

    public static ValueTask<TransactionResult> SendAsync(IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken) =>
        CleanupTransactionSender.Applies(transaction) ? CleanupTransactionSender.SendAsync(store, transaction, cancellationToken)
        : transaction.MayNeedPacking ? PackingTransactionSender.SendAsync(store, transaction, cancellationToken)
        : OptionalPutSender.SendAsync(store, transaction, cancellationToken);
}
