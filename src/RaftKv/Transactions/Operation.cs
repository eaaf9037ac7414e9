namespace RaftKv.Transactions;

/// <summary>An operation in a transaction: a put, a delete, a range read or a nested transaction.</summary>
public closed class Operation
{
    private protected Operation()
    {
    }

    /// <summary>Set by the feature that has just created the operation.</summary>
    internal IOperationMark? Mark { get; set; }

    /// <summary>The first <see cref="Mark"/> of the operation itself or in any branch, or null if there is none.</summary>
    internal IOperationMark? FirstMark => Mark ?? (this as TransactionOperation)?.Transaction.FirstMark;

    /// <summary>Whether the operation contains a put in any branch.</summary>
    internal bool HasPut => this is PutOperation or TransactionOperation { Transaction.HasPut: true };

    /// <summary>Whether one of its puts is not <see cref="PutOperation.IsPartOfDeletion"/>.</summary>
    internal bool HasOrdinaryPut => this is PutOperation { IsPartOfDeletion: false } or TransactionOperation { Transaction.HasOrdinaryPut: true };

    /// <summary>Whether the operation contains a put with a time to live in any branch.</summary>
    internal bool HasTimeToLive => this is PutOperation { TimeToLive: not null } or TransactionOperation { Transaction.HasTimeToLive: true };

    /// <summary>Whether the response can contain values of a past revision.</summary>
    internal bool ReadsHistory =>
        this is RangeOperation { Revision: > 0, Options: { KeysOnly: false, CountOnly: false } }
            or TransactionOperation { Transaction.ReadsHistory: true };

    /// <summary>Stores a value under a key.</summary>
    public static Operation Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null) =>
        new PutOperation(key, value, options ?? PutOptions.Default);

    /// <summary>Stores a value under a key, both in UTF-8.</summary>
    public static Operation Put(string key, string value, PutOptions? options = null) =>
        Put(KeyRange.EncodeKey(key), KeyRange.ToUtf8(value), options);

    /// <summary>Stores bytes under a key in UTF-8.</summary>
    public static Operation Put(string key, ReadOnlyMemory<byte> value, PutOptions? options) => Put(KeyRange.EncodeKey(key), value, options);

    /// <summary>Deletes every key of a range.</summary>
    /// <exception cref="InvalidRequestException">The range has an empty prefix. For all keys, pass <see cref="KeyRange.All"/>.</exception>
    public static Operation Delete(KeyRange range, DeleteOptions? options = null) =>
        new DeleteOperation(range, options?.ReturnPrevious ?? false);

    /// <summary>Deletes one key.</summary>
    public static Operation Delete(string key, DeleteOptions? options = null) => Delete(KeyRange.Single(key), options);

    /// <summary>Reads a range, including the writes of earlier operations in the same transaction.</summary>
    /// <remarks>
    /// <see cref="ReadOptions.Serializable"/> and <see cref="RangeOptions.PageSize"/> are ignored. A read at a specific revision does not see this
    /// transaction's writes.
    /// </remarks>
    public static Operation Range(KeyRange range, RangeOptions? options = null) =>
        new RangeOperation(range, options ?? RangeOptions.Default);

    /// <summary>Reads one key, including the writes of earlier operations in the same transaction.</summary>
    public static Operation Get(string key) => Range(KeyRange.Single(key));

    /// <summary>Runs a nested transaction. Its conditions are also evaluated against the state before the outer transaction.</summary>
    public static Operation Nested(Transaction transaction) => new TransactionOperation(transaction);
}
