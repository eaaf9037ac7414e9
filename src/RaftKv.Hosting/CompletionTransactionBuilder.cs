using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting;

/// <summary>Collects the transactions that a job or a queue handler commits together with its completion.</summary>
internal sealed class CompletionTransactionBuilder
{
    private readonly List<Transaction> _transactions = [];
    private readonly List<Func<OptimisticTransaction, Task>> _functions = [];

    // For each function, the number of operations that earlier calls have added.
    private readonly List<int> _functionPositions = [];
    private bool _isSealed;

    public IReadOnlyList<Func<OptimisticTransaction, Task>> Functions
    {
        get
        {
            lock (_transactions)
                return [.. _functions];
        }
    }

    public void Add(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (transaction.Failure.Count > 0)
        {
            throw new ArgumentException(
                "The transaction must not have an Else branch, because a false condition fails the run. If you need an Else branch, wrap the "
                + "transaction in Operation.Nested.", nameof(transaction));
        }
        ChangeUnlessSealed(() => _transactions.Add(transaction));
    }

    public void Add(Func<OptimisticTransaction, Task> function)
    {
        ArgumentNullException.ThrowIfNull(function);
        ChangeUnlessSealed(() =>
        {
            _functions.Add(function);
            _functionPositions.Add(_transactions.Sum(static part => part.Success.Count));
        });
    }

    /// <summary>Makes a change to what will be committed.</summary>
    /// <exception cref="InvalidOperationException">The run has ended.</exception>
    public void ChangeUnlessSealed(Action change)
    {
        lock (_transactions)
        {
            if (_isSealed)
            {
                throw new InvalidOperationException(
                    "The run has ended, so nothing more can be committed. Make this call before your method returns.");
            }
            change();
        }
    }

    /// <summary>Refuses further transactions and functions.</summary>
    public void Seal()
    {
        lock (_transactions)
            _isSealed = true;
    }

    /// <summary>Seals this builder, runs its functions, and commits everything. After a conflict, it runs the functions again.</summary>
    /// <param name="store">The store that the functions read.</param>
    /// <param name="tryComplete">Commits writes together with the completion. It returns false if one of their conditions is false.</param>
    /// <exception cref="InvalidOperationException">A condition of a collected transaction is false.</exception>
    public async Task CommitAsync(IKeyValueStore store, Func<Transaction, Task<bool>> tryComplete)
    {
        Seal();
        Transaction writes = Combine();
        Dictionary<PreparedQueueItem, int>? itemPositions = null;
        if (_functions.Count > 0)
            await CoordinationServices.GetOrCreateFor(store).TransactionRunner.RunAsync(RunAsync, TryCommitAsync, default)
                .ConfigureAwait(false);
        else if (!await tryComplete(writes).ConfigureAwait(false))
            throw FalseConditionError();

        Task<bool> RunAsync(OptimisticTransaction transaction) => RunFunctionsAsync(transaction, itemPositions = []);

        async Task<bool> TryCommitAsync(Transaction computed)
        {
            // The order of the operations is that of their queue items, so a function's items go where the function was added.
            IEnumerable<Operation> operations = computed.Success
                .Select(operation => (Index: operation.Mark is EnqueueMark mark ? itemPositions!.GetValueOrDefault(mark.Item) : int.MaxValue,
                    Item: operation))
                .Concat(writes.Success.Index()).OrderBy(static entry => entry.Index).Select(static entry => entry.Item);
            if (await tryComplete(Transaction.When([.. writes.Compares, .. computed.Compares]).Then([.. operations])).ConfigureAwait(false))
                return true;
            if (writes.Compares.Count > 0 && !(await store.TransactAsync(Transaction.When(writes.Compares)).ConfigureAwait(false)).Succeeded)
                throw FalseConditionError();
            return false;
        }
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

    private static InvalidOperationException FalseConditionError() =>
        new("A condition of the transaction passed to CommitOnCompletion is false, so nothing was written.");

    private async Task<bool> RunFunctionsAsync(OptimisticTransaction transaction, Dictionary<PreparedQueueItem, int> itemPositions)
    {
        foreach ((Func<OptimisticTransaction, Task> function, int position) in _functions.Zip(_functionPositions))
        {
            await RunAsync(function).ConfigureAwait(false);
            foreach (EnqueueMark mark in transaction.GetPreparedMarks<EnqueueMark>())
                itemPositions.TryAdd(mark.Item, position);
        }
        return true;

        // An async method undoes the function's changes to the execution context, so the next function does not see them.
        async Task RunAsync(Func<OptimisticTransaction, Task> function) => await function(transaction).ConfigureAwait(false);
    }
}
