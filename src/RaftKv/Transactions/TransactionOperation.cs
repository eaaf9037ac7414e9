namespace RaftKv.Transactions;

/// <summary>Runs a transaction inside another.</summary>
public sealed class TransactionOperation : Operation
{
    internal TransactionOperation(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        Transaction = transaction;
        IsReadOnly = transaction.IsReadOnly;
    }

    /// <summary>The inner transaction.</summary>
    public Transaction Transaction { get; }

    // Known from the start, so that asking for it never descends into a nest that is too deep for the stack.
    internal bool IsReadOnly { get; }
}
