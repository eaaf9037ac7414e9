using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>Keeps reads at a past revision from returning a dropped value (<see cref="TransientValueRuleRecords"/>) as an empty one.</summary>
/// <remarks>
/// The history stores a dropped value as empty, without a flag. So any empty version under a rule's key prefix is treated as dropped once it has
/// been replaced or deleted. A flag would change the members' hashes, and so needs a new format.
/// </remarks>
internal static class DroppedValueDetector
{
    /// <summary>The key prefix of replicated objects.</summary>
    public const string ObjectKeyPrefix = "raftkv/objects/";

    private static readonly byte[] ObjectKeyPrefixBytes = KeyRange.ToUtf8(ObjectKeyPrefix);

    /// <summary>
    /// Whether an empty old version of a key may have had a value. A replicated object's counter key is always empty, so it is excluded.
    /// </summary>
    public static bool MayBeDropped(IEnumerable<TransientValues> rules, ReadOnlyMemory<byte> key) =>
        rules.Any(rule => key.Span.StartsWith(rule.KeyPrefix.Span)) && !(key.Span.StartsWith(ObjectKeyPrefixBytes) && key.Span.EndsWith("/n"u8));

    /// <summary>Checks the pairs that were read from a snapshot at a revision, which is 0 or less for the newest one.</summary>
    /// <exception cref="CompactedException">A value was dropped.</exception>
    public static void ThrowIfDropped(MvccReadTransaction snapshot, long revision, IReadOnlyList<Storage.Mvcc.KeyValue> pairs)
    {
        if (revision > 0
            && FindError(snapshot, revision, pairs.Where(static pair => pair.ValueLength == 0).Select(MvccQueryAdapter.ToPair)) is { } error)
            throw error;
    }

    /// <summary>Whether a response shows that its operation changed a key.</summary>
    public static bool HasChangedKeys(OperationResult result) =>
        result is PutResult or DeleteResult { Deleted: > 0 } || (result is TransactionResult nested && nested.Results.Any(HasChangedKeys));

    /// <summary>Returns the error for the first dropped value in a response, or null. The snapshot must be newer than the response.</summary>
    public static CompactedException? FindError(MvccReadTransaction snapshot, Operation operation, OperationResult result) =>
        (operation, result) switch
    {
        (RangeOperation { ReadsHistory: true } range, RangeResult rangeResult) =>
            FindError(snapshot, range.Revision, rangeResult.Items.Where(static pair => pair.Value.IsEmpty)),
        (TransactionOperation nested, TransactionResult nestedResult) =>
            (nestedResult.Succeeded ? nested.Transaction.Success : nested.Transaction.Failure)
            .Zip(nestedResult.Results, (innerOperation, innerResult) => FindError(snapshot, innerOperation, innerResult))
            .FirstOrDefault(static error => error is not null),
        _ => null,
    };

    private static CompactedException? FindError(MvccReadTransaction snapshot, long revision, IEnumerable<KeyValue> emptyPairs)
    {
        TransientValues[]? rules = null;
        foreach (KeyValue pair in emptyPairs)
        {
            if (!MayBeDropped(rules ??= TransientValueRuleRecords.ReadAll(snapshot), pair.Key))
                continue;
            if (snapshot.Range(new RangeQuery { Key = pair.Key, KeysOnly = true }).Items is not [var latestPair]
                || latestPair.ModRevision != pair.ModRevision)
                return CompactedException.ForDroppedValue(revision, snapshot.Revision, pair.KeyText);
        }
        return null;
    }
}
