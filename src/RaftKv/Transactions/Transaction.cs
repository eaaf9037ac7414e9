namespace RaftKv.Transactions;

/// <summary>
/// An atomic if-then-else. If all conditions are true, the first list of operations runs; otherwise the second list runs. All writes share one
/// revision.
/// </summary>
/// <remarks>
/// A transaction is immutable, so each fluent call returns a new one. It is validated when it is sent: it must not write the same key twice, and
/// <see cref="StoreOptionsBase.TransactionOperationsMax"/> limits its size. If a transaction writes and its response would exceed 32 MiB, it
/// changes nothing and fails with <see cref="RaftKvError.AnswerTooLarge"/>. Each returned pair counts as its key and value plus 64 bytes.
/// </remarks>
/// <example><c>Transaction.When(Compare.Version("k").Equal(0)).Then(Operation.Put("k", "v")).Else(Operation.Get("k"))</c></example>
public sealed class Transaction
{
    // Optional puts that are nested more deeply are omitted, which bounds the recursion that adds them.
    private const int OptionalPutDepthMax = 8;

    private readonly Compare[] _compares;
    private readonly Operation[] _success;
    private readonly Operation[] _failure;

    // The arrays are not copied, so the caller must not modify them afterwards.
    internal Transaction(Compare[] compares, Operation[] success, Operation[] failure)
    {
        (_compares, _success, _failure) = (compares, success, failure);
        // Computed here rather than on demand, because recursing into a deeply nested transaction could overflow the stack.
        IsReadOnly = true;
        for (int i = 0; i < success.Length + failure.Length; i++)
        {
            Operation operation = i < success.Length ? success[i] : failure[i - success.Length];
            IsReadOnly &= operation is RangeOperation or TransactionOperation { Transaction.IsReadOnly: true };
            HasPut |= operation is { HasPut: true };
            HasOrdinaryPut |= operation is { HasOrdinaryPut: true };
            HasTimeToLive |= operation is { HasTimeToLive: true };
            ReadsHistory |= operation is { ReadsHistory: true };
            FirstMark ??= operation?.FirstMark;
            MayNeedPacking |= operation is TransactionOperation { Mark: not null };
        }
        PutBytesMax = Math.Max(SumPutBytes(success), SumPutBytes(failure));
        OptionalPutDepth = Math.Max(OptionalPutDepthOf(success), OptionalPutDepthOf(failure));
    }

    /// <summary>The conditions; with none, the first branch always runs.</summary>
    public IReadOnlyList<Compare> Compares => _compares;

    /// <summary>The operations that run if all conditions are true.</summary>
    public IReadOnlyList<Operation> Success => _success;

    /// <summary>The operations that run if any condition is false.</summary>
    public IReadOnlyList<Operation> Failure => _failure;

    /// <summary>Whether neither branch writes. A read-only transaction is not written to the log.</summary>
    public bool IsReadOnly { get; }

    // A loop over a span allocates no enumerator. Every member runs several such loops for each transaction.
    internal ReadOnlySpan<Compare> CompareSpan => _compares;

    internal ReadOnlySpan<Operation> SuccessSpan => _success;

    internal ReadOnlySpan<Operation> FailureSpan => _failure;

    /// <inheritdoc cref="Operation.HasPut"/>
    internal bool HasPut { get; }

    /// <inheritdoc cref="Operation.HasOrdinaryPut"/>
    internal bool HasOrdinaryPut { get; }

    internal bool HasTimeToLive { get; }

    /// <inheritdoc cref="Operation.FirstMark"/>
    internal IOperationMark? FirstMark { get; }

    /// <summary>Whether a marked operation has become a nested transaction, for which a full branch leaves no room.</summary>
    internal bool MayNeedPacking { get; init; }

    /// <summary>The most bytes of keys and values that the transaction can put.</summary>
    internal long PutBytesMax { get; }

    /// <summary>The nesting level of the deepest <see cref="PutOperation.OptionalPut"/>, or 0 if there is none.</summary>
    internal int OptionalPutDepth { get; }

    /// <inheritdoc cref="Operation.ReadsHistory"/>
    internal bool ReadsHistory { get; }

    /// <summary>Begins a transaction with conditions that must all be true.</summary>
    public static Transaction When(params IReadOnlyList<Compare> compares)
    {
        ArgumentNullException.ThrowIfNull(compares);
        return new Transaction([.. compares], [], []);
    }

    /// <summary>Begins a transaction that always runs the given operations.</summary>
    public static Transaction Always(params IReadOnlyList<Operation> operations) => When().Then(operations);

    /// <summary>Adds operations that run if all conditions are true.</summary>
    public Transaction Then(params IReadOnlyList<Operation> operations)
    {
        ArgumentNullException.ThrowIfNull(operations);
        return new Transaction(_compares, Arrange([.. _success, .. operations]), _failure);
    }

    /// <summary>Adds operations that run if any condition is false.</summary>
    public Transaction Else(params IReadOnlyList<Operation> operations)
    {
        ArgumentNullException.ThrowIfNull(operations);
        return new Transaction(_compares, _success, Arrange([.. _failure, .. operations]));
    }

    private static Operation[] Arrange(Operation[] branch) =>
        Array.Find(branch, static operation => operation?.FirstMark is not null)?.FirstMark!.Arrange(branch) ?? branch;

    private static int OptionalPutDepthOf(Operation[] operations)
    {
        int depth = 0;
        for (int i = 0; i < operations.Length; i++)
        {
            depth = Math.Max(depth, operations[i] switch
            {
                PutOperation { OptionalPut: not null } => 1,
                TransactionOperation { Transaction.OptionalPutDepth: > 0 and < OptionalPutDepthMax and var nestedDepth } => nestedDepth + 1,
                _ => 0,
            });
        }
        return depth;
    }

    private static long SumPutBytes(Operation[] operations)
    {
        long bytes = 0;
        for (int i = 0; i < operations.Length; i++)
        {
            if (operations[i] is PutOperation put)
                bytes += (long)put.Key.Length + put.Value.Length;
            else if (operations[i] is TransactionOperation nested)
                bytes += nested.Transaction.PutBytesMax;
        }
        return bytes;
    }
}
