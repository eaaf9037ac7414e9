using System.Text;

namespace RaftKv.Transactions;

/// <summary>
/// The keys that one branch of a transaction could put and delete, including its nested transactions. Rejects a branch that could write a key twice.
/// </summary>
/// <remarks>
/// A branch is rejected if two puts of the same key could both run, or if a put falls in a deleted range. Order and nesting depth do not matter. The
/// two branches of a nested transaction may write the same key, because only one of them runs. Deletes may overlap. The rule applies only to new
/// requests: entries that are already in the log are always applied.
/// </remarks>
internal sealed class BranchWriteSet
{
    private const int HashedKeysMax = 1024;

    // The filter compares each deleted range with every put.
    private const int ScannedRangesMax = 32;

    private readonly SortedSet<ReadOnlyMemory<byte>> _putKeys = new(KeyBytesComparer.Instance);
    private readonly KeyRangeSet _deletedRanges = new();

    public static void CheckNoDuplicateWrites(Transaction transaction)
    {
        CheckNoDuplicateWrites(transaction.Success);
        CheckNoDuplicateWrites(transaction.Failure);
    }

    // Most branches have one operation or none, and need no sets.
    private static void CheckNoDuplicateWrites(IReadOnlyList<Operation> branch)
    {
        if (branch is not ([] or [not TransactionOperation]) && MayHaveOverlappingWrites(branch))
            _ = BuildAndValidate(branch);
    }

    // A filter that allocates nothing: writes to single keys with different hashes cannot overlap, whichever branches run. Neither
    // can a deleted range that contains no put.
    private static bool MayHaveOverlappingWrites(IReadOnlyList<Operation> branch)
    {
        Span<int> hashes = stackalloc int[HashedKeysMax];
        int hashCount = 0;
        int rangeCount = 0;
        return !TryAddHashes(branch, hashes, ref hashCount) || MayDeletePutKey(branch, branch, ref rangeCount);
    }

    private static bool MayDeletePutKey(IReadOnlyList<Operation> branch, IReadOnlyList<Operation> outermostBranch, ref int rangeCount)
    {
        for (int i = 0; i < branch.Count; i++)
        {
            bool mayOverlap = branch[i] switch
            {
                DeleteOperation { Keys: { IsSingle: false } range } => ++rangeCount > ScannedRangesMax || HasPutIn(range, outermostBranch),
                TransactionOperation { Transaction: var nested } => MayDeletePutKey(nested.Success, outermostBranch, ref rangeCount)
                    || MayDeletePutKey(nested.Failure, outermostBranch, ref rangeCount),
                _ => false,
            };
            if (mayOverlap)
                return true;
        }
        return false;
    }

    private static bool HasPutIn(KeyRange range, IReadOnlyList<Operation> branch)
    {
        for (int i = 0; i < branch.Count; i++)
        {
            bool hasPut = branch[i] switch
            {
                PutOperation put => range.Contains(put.Key.Span),
                TransactionOperation { Transaction: var nested } => HasPutIn(range, nested.Success) || HasPutIn(range, nested.Failure),
                _ => false,
            };
            if (hasPut)
                return true;
        }
        return false;
    }

    private static bool TryAddHashes(IReadOnlyList<Operation> branch, Span<int> hashes, ref int hashCount)
    {
        for (int i = 0; i < branch.Count; i++)
        {
            bool isDistinct = branch[i] switch
            {
                PutOperation put => TryAddHash(put.Key.Span, hashes, ref hashCount),
                DeleteOperation delete => !delete.Keys.IsSingle || TryAddHash(delete.Keys.Start.Span, hashes, ref hashCount),
                TransactionOperation { Transaction: var nested } =>
                    TryAddHashes(nested.Success, hashes, ref hashCount) && TryAddHashes(nested.Failure, hashes, ref hashCount),
                _ => true,
            };
            if (!isDistinct)
                return false;
        }
        return true;
    }

    private static bool TryAddHash(ReadOnlySpan<byte> key, Span<int> hashes, ref int hashCount)
    {
        HashCode hashBuilder = default;
        hashBuilder.AddBytes(key);
        int hash = hashBuilder.ToHashCode();
        if (hashCount == hashes.Length || hashes[..hashCount].Contains(hash))
            return false;
        hashes[hashCount++] = hash;
        return true;
    }

    private static BranchWriteSet BuildAndValidate(IReadOnlyList<Operation> operations)
    {
        BranchWriteSet writeSet = new();
        foreach (Operation operation in operations)
        {
            switch (operation)
            {
                case PutOperation put:
                    ThrowIfDuplicate(put.Key, !writeSet._putKeys.Add(put.Key) || writeSet._deletedRanges.Contains(put.Key));
                    break;
                case DeleteOperation delete:
                    writeSet.RequireNoPutInRange(delete.Keys);
                    writeSet._deletedRanges.Add(delete.Keys);
                    break;
                case TransactionOperation nested:
                    writeSet.AddNestedBranches(BuildAndValidate(nested.Transaction.Success), BuildAndValidate(nested.Transaction.Failure));
                    break;
            }
        }
        return writeSet;
    }

    private void AddNestedBranches(BranchWriteSet successWrites, BranchWriteSet failureWrites)
    {
        RequireDisjoint(successWrites);
        RequireDisjoint(failureWrites);
        UnionWith(successWrites);
        UnionWith(failureWrites);
    }

    private void RequireDisjoint(BranchWriteSet other)
    {
        foreach (ReadOnlyMemory<byte> key in other._putKeys)
            ThrowIfDuplicate(key, _putKeys.Contains(key) || _deletedRanges.Contains(key));
        foreach (KeyRange range in other._deletedRanges.Ranges)
            RequireNoPutInRange(range);
    }

    private void UnionWith(BranchWriteSet other)
    {
        _putKeys.UnionWith(other._putKeys);
        foreach (KeyRange range in other._deletedRanges.Ranges)
            _deletedRanges.Add(range);
    }

    private void RequireNoPutInRange(KeyRange deletedRange)
    {
        if (_putKeys.Count == 0 || KeyBytesComparer.Instance.Compare(_putKeys.Max, deletedRange.Start) < 0)
            return;
        ReadOnlyMemory<byte> firstPutKey = _putKeys.GetViewBetween(deletedRange.Start, _putKeys.Max).Min;
        ThrowIfDuplicate(firstPutKey, deletedRange.Contains(firstPutKey.Span));
    }

    private static void ThrowIfDuplicate(ReadOnlyMemory<byte> key, bool isWrittenTwice)
    {
        if (isWrittenTwice)
        {
            throw new InvalidRequestException(RequestError.DuplicateKey,
                $"The transaction could write the key '{Encoding.UTF8.GetString(key.Span)}' twice, which is not allowed.");
        }
    }
}
