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
        if (branch is not ([] or [not TransactionOperation]) && MayOverlap(branch))
            _ = Of(branch);
    }

    // A filter that allocates nothing: writes to single keys with different hashes cannot overlap, whichever branches run.
    private static bool MayOverlap(IReadOnlyList<Operation> branch)
    {
        Span<int> hashes = stackalloc int[HashedKeysMax];
        int count = 0;
        return !TryAddHashes(branch, hashes, ref count);
    }

    private static bool TryAddHashes(IReadOnlyList<Operation> branch, Span<int> hashes, ref int count)
    {
        for (int i = 0; i < branch.Count; i++)
        {
            bool isDistinct = branch[i] switch
            {
                PutOperation put => TryAddHash(put.Key.Span, hashes, ref count),
                DeleteOperation delete => delete.Keys.IsSingle && TryAddHash(delete.Keys.Start.Span, hashes, ref count),
                TransactionOperation { Transaction: var nested } =>
                    TryAddHashes(nested.Success, hashes, ref count) && TryAddHashes(nested.Failure, hashes, ref count),
                _ => true,
            };
            if (!isDistinct)
                return false;
        }
        return true;
    }

    private static bool TryAddHash(ReadOnlySpan<byte> key, Span<int> hashes, ref int count)
    {
        HashCode code = default;
        code.AddBytes(key);
        int hash = code.ToHashCode();
        if (count == hashes.Length || hashes[..count].Contains(hash))
            return false;
        hashes[count++] = hash;
        return true;
    }

    private static BranchWriteSet Of(IReadOnlyList<Operation> operations)
    {
        BranchWriteSet set = new();
        foreach (Operation operation in operations)
        {
            switch (operation)
            {
                case PutOperation put:
                    ThrowIfDuplicate(put.Key, !set._putKeys.Add(put.Key) || set._deletedRanges.Contains(put.Key));
                    break;
                case DeleteOperation delete:
                    set.RequireNoPut(delete.Keys);
                    set._deletedRanges.Add(delete.Keys);
                    break;
                case TransactionOperation nested:
                    set.AddNestedBranches(Of(nested.Transaction.Success), Of(nested.Transaction.Failure));
                    break;
            }
        }
        return set;
    }

    private void AddNestedBranches(BranchWriteSet success, BranchWriteSet failure)
    {
        RequireDisjoint(success);
        RequireDisjoint(failure);
        Add(success);
        Add(failure);
    }

    private void RequireDisjoint(BranchWriteSet other)
    {
        foreach (ReadOnlyMemory<byte> key in other._putKeys)
            ThrowIfDuplicate(key, _putKeys.Contains(key) || _deletedRanges.Contains(key));
        foreach (KeyRange range in other._deletedRanges.Ranges)
            RequireNoPut(range);
    }

    private void Add(BranchWriteSet other)
    {
        _putKeys.UnionWith(other._putKeys);
        foreach (KeyRange range in other._deletedRanges.Ranges)
            _deletedRanges.Add(range);
    }

    private void RequireNoPut(KeyRange deletedRange)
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
