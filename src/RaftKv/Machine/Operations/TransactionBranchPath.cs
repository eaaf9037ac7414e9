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

    private static bool IsSatisfied(Compare compare, IStoreView view)
    {
        if (!compare.Keys.IsSingle)
            return IsSatisfiedByRange(compare, view);
        KeyMetadata metadata = view.GetMetadata(compare.Keys.Start.Span);
        bool readsValue = compare.Target == CompareTarget.Value && metadata.Version != 0;
        return IsSatisfied(compare, metadata, readsValue ? MvccQueryAdapter.ReadValue(view, compare.Keys.Start).Span : default);
    }

    // Reads one value at a time, because a range may not fit in memory.
    private static bool IsSatisfiedByRange(Compare compare, IStoreView view) => view.TestKeys(
        new KeyInterval(MvccQueryAdapter.EncodeStart(compare.Keys), MvccQueryAdapter.EncodeEnd(compare.Keys)), compare.Target == CompareTarget.Value,
        (in KeyMetadata metadata, ReadOnlySpan<byte> value) => IsSatisfied(compare, metadata, value)) ?? IsSatisfiedIfMissing(compare);

    private static bool IsSatisfied(Compare compare, in KeyMetadata metadata, ReadOnlySpan<byte> value) => compare.Target switch
    {
        _ when metadata.Version == 0 => IsSatisfiedIfMissing(compare),
        CompareTarget.Version => compare.IsSatisfiedBy(metadata.Version),
        CompareTarget.CreateRevision => compare.IsSatisfiedBy(metadata.CreateRevision),
        CompareTarget.ModRevision => compare.IsSatisfiedBy(metadata.ModRevision),
        CompareTarget.Lease => compare.IsSatisfiedBy(metadata.LeaseId),
        _ => compare.IsSatisfiedBy(value),
    };

    private static bool IsSatisfiedIfMissing(Compare compare)
    {
        bool comparesValue = compare.Target == CompareTarget.Value;
        return !comparesValue && compare.IsSatisfiedBy(0);
    }
}
