using RaftKv.Transactions;

namespace RaftKv.Hosting;

/// <summary>Collects the transactions that a job or a queue handler commits together with its completion.</summary>
internal sealed class CompletionTransactionBuilder
{
    private readonly List<Transaction> _transactions = [];
    private bool _isSealed;

    public void Add(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (transaction.Failure.Count > 0)
        {
            throw new ArgumentException(
                "The transaction must not have an Else branch, because a false condition fails the run. If you need an Else branch, wrap the "
                + "transaction in Operation.Nested.", nameof(transaction));
        }
        lock (_transactions)
        {
            if (_isSealed)
            {
                throw new InvalidOperationException(
                    "The run has ended, so nothing more can be committed. Call CommitOnCompletion before your method returns.");
            }
            _transactions.Add(transaction);
        }
    }

    /// <summary>Refuses further transactions, and returns the collected ones as one.</summary>
    public Transaction SealAndCombine()
    {
        lock (_transactions)
            _isSealed = true;
        return Combine();
    }

    /// <summary>Returns the transactions that were collected so far as one.</summary>
    public Transaction Combine()
    {
        lock (_transactions)
        {
            return Transaction.When([.. _transactions.SelectMany(static part => part.Compares)])
                .Then([.. _transactions.SelectMany(static part => part.Success)]);
        }
    }
}
