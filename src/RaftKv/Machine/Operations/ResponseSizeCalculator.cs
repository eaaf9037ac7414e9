using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>
/// Computes the size of a command's response before any write, and without reading values. The size depends only on the command and the state, so all
/// members agree on it.
/// </summary>
/// <remarks>A pair counts as its key, its value and <see cref="PairOverheadBytes"/>, which accounts for the memory of small pairs.</remarks>
internal sealed class ResponseSizeCalculator
{
    /// <summary>The maximum response size: twice the largest request. It is part of the format, so it must be equal on all members.</summary>
    public const long BytesMax = 32 * 1024 * 1024;

    /// <summary>The overhead of a pair, in addition to its key and value.</summary>
    public const int PairOverheadBytes = Storage.Mvcc.RangeResult.PairBytes;

    private readonly IStoreView _view;
    private readonly SortedDictionary<ReadOnlyMemory<byte>, long> _putValueLengths = new(KeyBytesComparer.Instance);
    private readonly List<KeyRange> _deletedRanges = [];
    private readonly int _format;
    private long _totalBytes;

    private ResponseSizeCalculator(IStoreView view, int format) => (_view, _format) = (view, format);

    /// <summary>Returns the size. Counting stops once it exceeds <see cref="BytesMax"/>. The path is left at its end.</summary>
    public static long Compute(Operation operation, TransactionBranchPath branchPath, IStoreView view, int format)
    {
        if (!MayReturnPairs(operation, branchPath))
            return 0;
        ResponseSizeCalculator calculator = new(view, format);
        calculator.AddOperation(operation, branchPath.Rewind());
        return calculator._totalBytes;
    }

    /// <summary>The maximum number of pairs in the response, in any state of the store.</summary>
    public static long PairsMax(Operation operation) => operation switch
    {
        PutOperation put => put.ReturnPrevious ? 1 : 0,
        DeleteOperation delete => !delete.ReturnPrevious ? 0 : delete.Keys.IsSingle ? 1 : int.MaxValue,
        RangeOperation { Options.CountOnly: true } => 0,
        RangeOperation range => range.Keys.IsSingle ? 1 : range.Limit > 0 ? range.Limit : int.MaxValue,
        TransactionOperation nested => Math.Max(PairsMax(nested.Transaction.SuccessSpan), PairsMax(nested.Transaction.FailureSpan)),
    };

    private static long PairsMax(ReadOnlySpan<Operation> branch)
    {
        long pairsMax = 0;
        foreach (Operation operation in branch)
            pairsMax += PairsMax(operation);
        return pairsMax;
    }

    // Most conditional writes read only in the branch that does not run.
    private static bool MayReturnPairs(Operation operation, TransactionBranchPath branchPath)
    {
        if (operation is not TransactionOperation nested)
            return PairsMax(operation) > 0;
        foreach (Operation innerOperation in TransactionBranchPath.SelectBranch(nested.Transaction, branchPath.NextConditionResult()))
        {
            if (MayReturnPairs(innerOperation, branchPath))
                return true;
        }
        return false;
    }

    private void AddOperation(Operation operation, TransactionBranchPath branchPath)
    {
        switch (operation)
        {
            case PutOperation put:
                if (put.ReturnPrevious)
                    AddCurrentPairs(KeyRange.Single(put.Key), limit: 0, keysOnly: false);
                _putValueLengths[put.Key] = put.KeepsValue
                    ? MvccQueryAdapter.EnumeratePairsWithoutValues(_view, KeyRange.Single(put.Key), revision: 0).First().ValueLength
                    : put.Value.Length;
                break;
            case DeleteOperation delete:
                if (delete.ReturnPrevious)
                    AddCurrentPairs(delete.Keys, limit: 0, keysOnly: false);
                foreach (ReadOnlyMemory<byte> key in _putValueLengths.Keys.Where(key => delete.Keys.Contains(key.Span)).ToArray())
                    _putValueLengths.Remove(key);
                _deletedRanges.Add(delete.Keys);
                break;
            case RangeOperation { Options.CountOnly: true }:
                break;
            case RangeOperation { Options.FitsFirstMachineFormat: false } range:
                AddUpperBound(range);
                break;
            case RangeOperation { Revision: 0 } range:
                AddCurrentPairs(range.Keys, range.Limit, range.KeysOnly);
                break;
            case RangeOperation range:
                AddHistoricalPairs(range);
                break;
            case TransactionOperation nested:
                foreach (Operation innerOperation in TransactionBranchPath.SelectBranch(nested.Transaction, branchPath.NextConditionResult()))
                    AddOperation(innerOperation, branchPath);
                break;
        }
    }

    private void AddHistoricalPairs(RangeOperation range)
    {
        int remainingPairCount = range.Limit > 0 ? range.Limit : int.MaxValue;
        foreach (Storage.Mvcc.KeyValue pair in MvccQueryAdapter.EnumeratePairsWithoutValues(_view, range.Keys, range.Revision))
        {
            if (!TryAddPair(pair.Key, pair.ValueLength, range.KeysOnly, ref remainingPairCount))
                return;
        }
    }

    // The largest of the pairs that the range may select serve as an upper bound.
    private void AddUpperBound(RangeOperation range)
    {
        IEnumerable<long> storedPairSizes = ListCandidatePairs(range)
            .Select(pair => PairOverheadBytes + pair.Key.Length + (range.KeysOnly ? 0 : pair.ValueLength));
        IEnumerable<long> put = _putValueLengths.Where(put => range.Revision == 0 && range.Keys.Contains(put.Key.Span))
            .Select(put => PairOverheadBytes + put.Key.Length + (range.KeysOnly ? 0 : put.Value));
        PriorityQueue<long, long> largestPairSizes = new();
        foreach (long size in storedPairSizes.Concat(put).TakeWhile(_ => _totalBytes <= BytesMax))
        {
            largestPairSizes.Enqueue(size, size);
            _totalBytes += size - (range.Limit > 0 && largestPairSizes.Count > range.Limit ? largestPairSizes.Dequeue() : 0);
        }
    }

    // In key order, the selection ends at the limit. For any other order, it is known only after reading and sorting all pairs.
    private IEnumerable<Storage.Mvcc.KeyValue> ListCandidatePairs(RangeOperation range) =>
        MachineFormat.MeasuresRangesUpToLimit(_format) && range.Options is { SortBy: SortBy.Key, Limit: > 0 }
            ? MvccQueryAdapter.EnumerateMatchingKeys(_view, range.Keys, range.Options)
                .Where(pair => range.Revision != 0 || !IsOverwrittenOrDeleted(pair.Key)).Take(range.Limit)
            : MvccQueryAdapter.EnumeratePairsWithoutValues(_view, range.Keys, range.Revision);

    private bool IsOverwrittenOrDeleted(ReadOnlyMemory<byte> key) =>
        _putValueLengths.ContainsKey(key) || _deletedRanges.Exists(range => range.Contains(key.Span));

    // Merges the stored pairs with the command's earlier puts and deletions, in key order.
    private void AddCurrentPairs(KeyRange keyRange, int limit, bool keysOnly)
    {
        int remainingPairCount = limit > 0 ? limit : int.MaxValue;
        using IEnumerator<KeyValuePair<ReadOnlyMemory<byte>, long>> puts =
            _putValueLengths.Where(put => keyRange.Contains(put.Key.Span)).GetEnumerator();
        bool hasMorePuts = puts.MoveNext();
        foreach (Storage.Mvcc.KeyValue pair in MvccQueryAdapter.EnumeratePairsWithoutValues(_view, keyRange, revision: 0))
        {
            for (; hasMorePuts && KeyBytesComparer.Instance.Compare(puts.Current.Key, pair.Key) < 0; hasMorePuts = puts.MoveNext())
            {
                if (!TryAddPair(puts.Current.Key, puts.Current.Value, keysOnly, ref remainingPairCount))
                    return;
            }
            if (!IsOverwrittenOrDeleted(pair.Key) && !TryAddPair(pair.Key, pair.ValueLength, keysOnly, ref remainingPairCount))
                return;
        }
        for (; hasMorePuts; hasMorePuts = puts.MoveNext())
        {
            if (!TryAddPair(puts.Current.Key, puts.Current.Value, keysOnly, ref remainingPairCount))
                return;
        }
    }

    private bool TryAddPair(ReadOnlyMemory<byte> key, long valueLength, bool keysOnly, ref int remainingPairCount)
    {
        if (_totalBytes > BytesMax || remainingPairCount == 0)
            return false;
        _totalBytes += PairOverheadBytes + key.Length + (keysOnly ? 0 : valueLength);
        remainingPairCount--;
        return true;
    }
}
