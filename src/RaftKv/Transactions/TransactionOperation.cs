namespace RaftKv.Transactions;

/// <summary>Runs a transaction inside another.</summary>
public sealed class TransactionOperation : Operation
{
    internal TransactionOperation(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        Transaction = transaction;
    }

    /// <summary>The inner transaction.</summary>
    public Transaction Transaction { get; }

    /// <summary>The same operation without its optional writes, or null if it has none.</summary>
    internal Operation? WithoutOptionalWrites { get; init; }
}
