using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>
/// The branch that each nested transaction takes, in execution order. All conditions are evaluated before any write, so that no condition sees a
/// write of its own transaction.
/// </summary>
internal sealed class BranchPath
{
    // Shared by all operations that are not transactions. It is never asked for a branch.
    private static readonly BranchPath Straight = new();

    private readonly List<bool> _holds = [];
    private int _position;

    private BranchPath()
    {
    }

    /// <summary>Evaluates the conditions of an operation, and of all nested transactions that will run.</summary>
    public static BranchPath Of(Operation operation, IStoreView view)
    {
        if (operation is not TransactionOperation)
            return Straight;
        BranchPath path = new();
        path.Judge(operation, view);
        return path;
    }

    /// <summary>Whether the conditions of the next transaction in execution order are true.</summary>
    public bool Next() => _holds[_position++];

    /// <summary>Rewinds to the outermost transaction.</summary>
    public BranchPath FromStart()
    {
        if (this != Straight)
            _position = 0;
        return this;
    }

    public static IReadOnlyList<Operation> Branch(Transaction transaction, bool holds) => holds ? transaction.Success : transaction.Failure;

    private void Judge(Operation operation, IStoreView view)
    {
        if (operation is not TransactionOperation nested)
            return;
        bool holds = true;
        for (int i = 0; i < nested.Transaction.Compares.Count && holds; i++)
            holds = Holds(nested.Transaction.Compares[i], view);
        _holds.Add(holds);
        foreach (Operation inner in Branch(nested.Transaction, holds))
            Judge(inner, view);
    }

    // Reads one value at a time, because a range may not fit in memory.
    private static bool Holds(Compare compare, IStoreView view)
    {
        if (compare.Keys.IsSingle)
            return Holds(compare, view, compare.Keys.Start, view.GetMetadata(compare.Keys.Start.Span));
        bool isEmpty = true;
        foreach (Storage.Mvcc.KeyValue pair in Queries.Keys(view, compare.Keys, revision: 0))
        {
            isEmpty = false;
            if (!Holds(compare, view, pair.Key, new KeyMetadata(pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease)))
                return false;
        }
        return !isEmpty || HoldsForMissing(compare);
    }

    private static bool Holds(Compare compare, IStoreView view, ReadOnlyMemory<byte> key, in KeyMetadata found) => compare.Target switch
    {
        _ when found.Version == 0 => HoldsForMissing(compare),
        CompareTarget.Version => compare.HoldsFor(found.Version),
        CompareTarget.CreateRevision => compare.HoldsFor(found.CreateRevision),
        CompareTarget.ModRevision => compare.HoldsFor(found.ModRevision),
        CompareTarget.Lease => compare.HoldsFor(found.Lease),
        _ => compare.HoldsFor(Queries.Value(view, key).Span),
    };

    private static bool HoldsForMissing(Compare compare)
    {
        bool isValue = compare.Target == CompareTarget.Value;
        return !isValue && compare.HoldsFor(0);
    }
}
