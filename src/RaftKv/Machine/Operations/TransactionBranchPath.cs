using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>
/// The branch that each nested transaction takes, in execution order. All conditions are evaluated before any write, so that no condition sees a
/// write of its own transaction.
/// </summary>
internal sealed class TransactionBranchPath
{
    private readonly List<bool> _conditionResults = [];
    private int _nextResultIndex;

    /// <summary>Evaluates the conditions of an operation, and of all nested transactions that will run. This replaces the previous path.</summary>
    public TransactionBranchPath Evaluate(Operation operation, IStoreView view)
    {
        _conditionResults.Clear();
        EvaluateConditions(operation, view);
        return Rewind();
    }

    /// <summary>Whether the conditions of the next transaction in execution order are true.</summary>
    public bool NextConditionResult() => _conditionResults[_nextResultIndex++];

    /// <summary>Rewinds to the outermost transaction.</summary>
    public TransactionBranchPath Rewind()
    {
        _nextResultIndex = 0;
        return this;
    }

    public static ReadOnlySpan<Operation> SelectBranch(Transaction transaction, bool succeeded) =>
        succeeded ? transaction.SuccessSpan : transaction.FailureSpan;

    private void EvaluateConditions(Operation operation, IStoreView view)
    {
        if (operation is not TransactionOperation nested)
            return;
        bool succeeded = true;
        for (int i = 0; i < nested.Transaction.CompareSpan.Length && succeeded; i++)
            succeeded = IsSatisfied(nested.Transaction.CompareSpan[i], view);
        _conditionResults.Add(succeeded);
        foreach (Operation innerOperation in SelectBranch(nested.Transaction, succeeded))
            EvaluateConditions(innerOperation, view);
    }

    // Reads one value at a time, because a range may not fit in memory.
    private static bool IsSatisfied(Compare compare, IStoreView view)
    {
        if (compare.Keys.IsSingle)
            return IsSatisfied(compare, view, compare.Keys.Start, view.GetMetadata(compare.Keys.Start.Span));
        bool isRangeEmpty = true;
        foreach (Storage.Mvcc.KeyValue pair in MvccQueryAdapter.EnumeratePairsWithoutValues(view, compare.Keys, revision: 0))
        {
            isRangeEmpty = false;
            if (!IsSatisfied(compare, view, pair.Key, new KeyMetadata(pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease)))
                return false;
        }
        return !isRangeEmpty || IsSatisfiedIfMissing(compare);
    }

    private static bool IsSatisfied(Compare compare, IStoreView view, ReadOnlyMemory<byte> key, in KeyMetadata metadata) => compare.Target switch
    {
        _ when metadata.Version == 0 => IsSatisfiedIfMissing(compare),
        CompareTarget.Version => compare.IsSatisfiedBy(metadata.Version),
        CompareTarget.CreateRevision => compare.IsSatisfiedBy(metadata.CreateRevision),
        CompareTarget.ModRevision => compare.IsSatisfiedBy(metadata.ModRevision),
        CompareTarget.Lease => compare.IsSatisfiedBy(metadata.LeaseId),
        _ => compare.IsSatisfiedBy(MvccQueryAdapter.ReadValue(view, key).Span),
    };

    private static bool IsSatisfiedIfMissing(Compare compare)
    {
        bool comparesValue = compare.Target == CompareTarget.Value;
        return !comparesValue && compare.IsSatisfiedBy(0);
    }
}
