namespace RaftKv.Transactions;

/// <summary>Validates requests before they are proposed. The limits come from the options. The rules for overlapping writes are etcd's.</summary>
internal sealed class StoreRequestValidator(int keyBytesMax, int requestBytesMax, int transactionOperationsMax)
{
    // Low enough that every release can read the transaction from the log.
    private const int NestingDepthMax = 250;

    public static readonly TimeSpan TimeToLiveMax = TimeSpan.FromSeconds(9_000_000_000);

    /// <summary>The maximum key size, in bytes.</summary>
    public int KeyBytesMax => keyBytesMax;

    /// <summary>The maximum encoded size of a request, in bytes.</summary>
    public int RequestBytesMax => requestBytesMax;

    /// <exception cref="InvalidRequestException">The put cannot have this time to live.</exception>
    public static void CheckTimeToLive(TimeSpan? timeToLive, long leaseId, bool keepsLease)
    {
        if (timeToLive is null)
            return;
        if (timeToLive <= TimeSpan.Zero || timeToLive > TimeToLiveMax)
        {
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange,
                $"TimeToLive is {timeToLive}, but must be positive and at most {TimeToLiveMax.TotalSeconds:0} s. "
                + "Use null for a key that does not expire.");
        }
        if (leaseId != 0 || keepsLease)
            throw new InvalidRequestException(RequestError.Contradiction, "TimeToLive is set, so the put must not set Lease or KeepsLease.");
    }

    public static void CheckKeyNotEmpty(ReadOnlyMemory<byte> key)
    {
        if (key.IsEmpty)
            throw new InvalidRequestException(RequestError.KeyEmpty, "The key is empty; a key must have at least one byte.");
    }

    public static void CheckNestingDepth(int depth)
    {
        if (depth > NestingDepthMax)
            throw new InvalidRequestException(
                RequestError.TooManyOperations, $"The transaction exceeds the maximum nesting depth of {NestingDepthMax}.");
    }

    public void CheckKey(ReadOnlyMemory<byte> key)
    {
        CheckKeyNotEmpty(key);
        if (key.Length > keyBytesMax)
        {
            throw new InvalidRequestException(RequestError.KeyTooLong,
                $"The key has {key.Length} bytes, the limit is {keyBytesMax} (KeyBytesMax).");
        }
    }

    public void CheckRange(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        // The range after a key starts at that key plus a zero byte, which may exceed the limit for a key.
        CheckKey(range is { IsSingle: false, Start.Span: [_, .., 0] } ? range.Start[..^1] : range.Start);
        if (!range.IsSingle && range.End is { } end && end.Length > keyBytesMax + 1)
        {
            throw new InvalidRequestException(RequestError.KeyTooLong,
                $"The end of the range has {end.Length} bytes, the limit for a key is {keyBytesMax} (KeyBytesMax).");
        }
    }

    /// <summary>Validates a top-level operation.</summary>
    public void CheckTopLevelOperation(Operation operation)
    {
        if (operation is TransactionOperation topLevel)
            CheckTransaction(topLevel.Transaction);
        else
            CheckOperation(operation, transactionOperationsMax, depth: 0);
    }

    public void CheckPut(PutOperation put)
    {
        CheckKey(put.Key);
        if (put.KeepsValue && !put.Value.IsEmpty)
            throw new InvalidRequestException(RequestError.Contradiction, "KeepsValue is set, so the put's value must be empty.");
        if (put.KeepsLease && put.Lease != 0)
            throw new InvalidRequestException(RequestError.Contradiction, "KeepsLease is set, so the put's Lease must be 0.");
        CheckTimeToLive(put.TimeToLive, put.Lease, put.KeepsLease);
    }

    public static void CheckLimit(int limit)
    {
        if (limit < 0)
        {
            throw new InvalidRequestException(RequestError.LimitOutOfRange,
                $"The limit is {limit}; it must be 0 for no limit, or a number of keys.");
        }
    }

    public static void CheckRangeOptions(RangeOptions options)
    {
        CheckLimit(options.Limit);
        if (options.SortBy > SortBy.Value)
            throw new InvalidRequestException(RequestError.Contradiction, $"SortBy is {options.SortBy}, which is not a valid sort field.");
        if ((options.ModRevisionMin | options.ModRevisionMax | options.CreateRevisionMin | options.CreateRevisionMax) < 0)
        {
            throw new InvalidRequestException(
                RequestError.LimitOutOfRange, "A revision filter is negative. Use a revision, or 0 for no filter.");
        }
    }

    public static void CheckPagingOptions(RangeOptions options)
    {
        CheckRangeOptions(options);
        if (options.PageSize is < 1 or > 100_000)
        {
            throw new InvalidRequestException(
                RequestError.LimitOutOfRange, $"PageSize is {options.PageSize}, but must be between 1 and 100,000.");
        }
        if (options.HasNonDefaultOrder || options.CountOnly)
        {
            throw new InvalidRequestException(RequestError.Contradiction,
                "Paged reads are always in key order. Use RangeAsync for SortBy, Descending and CountOnly.");
        }
    }

    public static void CheckBatchBytes(int batchBytes)
    {
        if (batchBytes is < 1024 or > 64 * 1024 * 1024)
        {
            throw new InvalidRequestException(RequestError.LimitOutOfRange,
                $"BatchBytesMax is {batchBytes}, but must be between 1 KiB and 64 MiB.");
        }
    }

    public void CheckRequestSize(long requestBytes)
    {
        if (requestBytes > requestBytesMax)
        {
            throw new InvalidRequestException(RequestError.RequestTooLarge,
                $"The request has {requestBytes} bytes, the limit is {requestBytesMax} (option RequestBytesMax).");
        }
    }

    public void CheckTransaction(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        CheckTransactionLimits(transaction, transactionOperationsMax, depth: 0);
        BranchWriteSet.CheckNoDuplicateWrites(transaction);
    }

    private void CheckTransactionLimits(Transaction transaction, int operationsLeft, int depth)
    {
        CheckNestingDepth(depth);
        int longestListLength = Math.Max(transaction.Compares.Count, Math.Max(transaction.Success.Count, transaction.Failure.Count));
        if (longestListLength > operationsLeft)
        {
            throw new InvalidRequestException(RequestError.TooManyOperations,
                $"A transaction and its enclosing transactions may have at most {transactionOperationsMax} comparisons or operations per branch "
                + $"(option TransactionOperationsMax); this one has {transactionOperationsMax - operationsLeft + longestListLength}.");
        }
        foreach (Compare compare in transaction.CompareSpan)
            CheckRange(compare.Keys);
        foreach (Operation operation in transaction.SuccessSpan)
            CheckOperation(operation, operationsLeft - longestListLength, depth);
        foreach (Operation operation in transaction.FailureSpan)
            CheckOperation(operation, operationsLeft - longestListLength, depth);
    }

    private void CheckOperation(Operation operation, int operationsLeft, int depth)
    {
        switch (operation)
        {
            case PutOperation put:
                CheckPut(put);
                break;
            case DeleteOperation delete:
                CheckRange(delete.Keys);
                break;
            case RangeOperation range:
                CheckRange(range.Keys);
                CheckRangeOptions(range.Options);
                break;
            case TransactionOperation nested:
                CheckTransactionLimits(nested.Transaction, operationsLeft, depth + 1);
                break;
            default:
                throw new ArgumentNullException(nameof(operation));
        }
    }
}
