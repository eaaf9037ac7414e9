using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Adds a prefix to the keys of requests, and removes it from the keys of responses.</summary>
/// <remarks>
/// A key is never empty, so the key that equals the prefix lies outside it. No range reaches that key, because a range's start is not empty either.
/// </remarks>
internal sealed class KeyPrefix
{
    private readonly byte[] _bytes;

    // Every prefix has an end, because UTF-8 never contains the byte 255.
    private readonly ReadOnlyMemory<byte> _end;

    /// <exception cref="ArgumentException">The text cannot be a key.</exception>
    public KeyPrefix(string text)
    {
        Text = text;
        _bytes = KeyRange.EncodeKey(text);
        _end = KeyRange.Prefix(_bytes).End.GetValueOrDefault();
    }

    /// <summary>The empty prefix, which changes no request.</summary>
    public static KeyPrefix None { get; } = new("");

    public string Text { get; }

    public bool IsEmpty => _bytes.Length == 0;

    public bool Contains(ReadOnlyMemory<byte> key) => key.Length > _bytes.Length && key.Span.StartsWith(_bytes);

    /// <summary>Returns the part of a longer prefix that follows this one. It is empty if the other prefix covers all keys of this one.</summary>
    /// <returns>Null if the two prefixes have no key in common.</returns>
    public string? FindRemainder(string other) =>
        other.StartsWith(Text, StringComparison.Ordinal) ? other[Text.Length..] : Text.StartsWith(other, StringComparison.Ordinal) ? "" : null;

    /// <exception cref="InvalidRequestException">The key is empty. The store would accept it once it has the prefix.</exception>
    public ReadOnlyMemory<byte> AddTo(ReadOnlyMemory<byte> key)
    {
        StoreRequestValidator.CheckKeyNotEmpty(key);
        return Concat(key);
    }

    public KeyRange AddTo(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        return IsEmpty ? range
            : range.IsSingle ? KeyRange.SingleWithoutCopy(AddTo(range.Start))
            : KeyRange.Between(AddTo(range.Start), range.End is { } end ? Concat(end) : _end);
    }

    /// <summary>Returns the options for a put of a key that does not have the prefix yet.</summary>
    /// <remarks>The store searches the key for the cache's prefix. Without the whole path, it could find a match inside this prefix.</remarks>
    public PutOptions? AddTo(PutOptions? options, ReadOnlyMemory<byte> key) => options is not { CachePrefix: { IsEmpty: false } cachePrefix }
        ? options
        : options.WithCachePrefix(key.Span.IndexOf(cachePrefix.Span) is >= 0 and var offset ? Concat(key[..(offset + cachePrefix.Length)]) : null);

    /// <summary>The result has no marks, because a marked operation could be built again without the prefix.</summary>
    public Transaction AddTo(Transaction transaction, int depth = 0)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (IsEmpty)
            return transaction;
        StoreRequestValidator.CheckNestingDepth(depth);
        Compare[] compares = new Compare[transaction.CompareSpan.Length];
        for (int i = 0; i < compares.Length; i++)
        {
            Compare compare = transaction.CompareSpan[i];
            compares[i] = new Compare(AddTo(compare.Keys), compare.Target, compare.Relation, compare.Number, compare.Bytes);
        }
        return new Transaction(compares, AddTo(transaction.SuccessSpan, depth), AddTo(transaction.FailureSpan, depth));
    }

    public ReadOnlyMemory<byte> RemoveFrom(ReadOnlyMemory<byte> key) => key[_bytes.Length..];

    public KeyValue RemoveFrom(KeyValue pair) => new()
    {
        Key = RemoveFrom(pair.Key),
        Value = pair.Value,
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Version = pair.Version,
        Lease = pair.Lease,
    };

    public OperationResult RemoveFrom(OperationResult result) => result switch
    {
        PutResult put => put.Previous is null ? put : new PutResult { Revision = put.Revision, Previous = RemoveFrom(put.Previous) },
        DeleteResult delete => delete.Previous.Count == 0
            ? delete
            : new DeleteResult { Revision = delete.Revision, Deleted = delete.Deleted, Previous = [.. delete.Previous.Select(RemoveFrom)] },
        RangeResult range => range.Items.Count == 0
            ? range
            : new RangeResult { Revision = range.Revision, Count = range.Count, More = range.More, Items = [.. range.Items.Select(RemoveFrom)] },
        TransactionResult nested =>
            new TransactionResult { Revision = nested.Revision, Succeeded = nested.Succeeded, Results = [.. nested.Results.Select(RemoveFrom)] },
    };

    public WatchBatch RemoveFrom(WatchBatch batch) =>
        batch.Events.Count == 0 ? batch : new WatchBatch { Revision = batch.Revision, Events = [.. batch.Events.Select(RemoveFrom)] };

    /// <summary>Returns the error with the key that the caller knows, or null if the error is not about a dropped value of a key.</summary>
    public Exception? RemoveFrom(Exception error) => error switch
    {
        CompactedException { KeyOfDroppedValue: { } key } dropped =>
            CompactedException.ForDroppedValue(dropped.RequestedRevision, dropped.CompactedRevision, FindRemainder(key)),
        RaftKvException { InnerException: CompactedException cause } failure when RemoveFrom(cause) is { } newCause => new RaftKvException(
            failure.Message.Replace(cause.Message, newCause.Message, StringComparison.Ordinal), failure.Outcome, failure.LeaderHint, newCause)
        {
            Error = failure.Error,
        },
        _ => null,
    };

    private byte[] Concat(ReadOnlyMemory<byte> key) => [.. _bytes, .. key.Span];

    private Operation[] AddTo(ReadOnlySpan<Operation> branch, int depth)
    {
        Operation[] operations = new Operation[branch.Length];
        for (int i = 0; i < operations.Length; i++)
            operations[i] = AddTo(branch[i], depth);
        return operations;
    }

    private Operation AddTo(Operation? operation, int depth) => operation switch
    {
        PutOperation put => put.WithKey(AddTo(put.Key)),
        DeleteOperation delete => new DeleteOperation(AddTo(delete.Keys), delete.ReturnPrevious),
        RangeOperation range => new RangeOperation(AddTo(range.Keys), range.Options),
        TransactionOperation nested => new TransactionOperation(AddTo(nested.Transaction, depth + 1)),
        null => throw new ArgumentNullException(nameof(operation)),
    };

    private WatchEvent RemoveFrom(WatchEvent change) => new()
    {
        Kind = change.Kind,
        Key = RemoveFrom(change.Key),
        Revision = change.Revision,
        Current = change.Current is null ? null : RemoveFrom(change.Current),
        Previous = change.Previous is null ? null : RemoveFrom(change.Previous),
    };
}
