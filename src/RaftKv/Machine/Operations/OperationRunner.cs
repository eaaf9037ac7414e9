using RaftKv.Commands;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>
/// Runs one operation, including nested ones. It evaluates the conditions, validates the requested revisions and the response size, and then runs the
/// steps in order. Each step sees the writes of earlier steps. A rejected operation writes nothing.
/// </summary>
internal sealed class OperationRunner(IStoreView view, IStoreWriter? writer)
{
    // All puts of a transaction that return no pair have the same result.
    private PutResult? _cachedPutResult;

    // The response budget of a read-only transaction. It is negative once the response is too large.
    private long _readOnlyResponseBytesLeft = long.MaxValue;

    /// <summary>
    /// How many bytes of large responses may still be built. Beyond that, a command is still applied, but its caller gets no response data. The limit
    /// may differ between members, because sessions never keep large responses.
    /// </summary>
    public long ResponseBytesLeft { get; set; } = long.MaxValue;

    private TransactionBranchPath BranchPath => field ??= new();

    /// <summary>Runs a read-only transaction on a snapshot.</summary>
    public static StoreResult RunReadOnly(
        MvccReadTransaction snapshot, Transaction transaction, long responseBytesMax, KeyCreationOrderIndex? creationOrderIndex = null)
    {
        OperationRunner runner = new(new SnapshotView(snapshot, creationOrderIndex), writer: null) { _readOnlyResponseBytesLeft = responseBytesMax };
        StoreResult result = runner.Run(Operation.Nested(transaction));
        return runner._readOnlyResponseBytesLeft < 0 ? runner.CreateRejectedResult(StoreCommandStatus.AnswerTooLarge, 0) : result;
    }

    /// <summary>Runs an operation from the log.</summary>
    /// <param name="operation">The operation.</param>
    /// <param name="format">The machine format that is active at its log entry.</param>
    /// <param name="isAwaited">
    /// Whether a caller waits for the response. If not, the reads are skipped, and the result reports only whether the operation ran.
    /// </param>
    /// <param name="hasSession">Whether a session keeps the response if it is small. Every member must then build it.</param>
    public StoreResult Run(Operation operation, int format, bool isAwaited, bool hasSession = false)
    {
        TransactionBranchPath branchPath = BranchPath.Evaluate(operation, view);
        if (FindRejection(operation, branchPath) is { } rejectedResult)
            return rejectedResult;
        bool enforcesResponseLimit = MachineFormat.LimitsResponseSize(format);
        // A single pair cannot exceed ResponseSizeCalculator.BytesMax, which is twice the largest request. Measure it only if a response is built.
        bool needsResponseSize = ResponseSizeCalculator.PairsMax(operation) > (hasSession || isAwaited ? 0 : 1)
            && (enforcesResponseLimit || isAwaited);
        long responseBytes = needsResponseSize ? ResponseSizeCalculator.Compute(operation, branchPath.Rewind(), view, format) : 0;
        bool isResponseTooLarge = responseBytes > ResponseSizeCalculator.BytesMax;
        bool isTooLargeForSession = responseBytes > SessionSlot.CachedResponseBytesMax;
        if (isResponseTooLarge && enforcesResponseLimit)
            return CreateRejectedResult(StoreCommandStatus.AnswerTooLarge, 0);
        if (isAwaited && isTooLargeForSession && !isResponseTooLarge)
        {
            isResponseTooLarge = ResponseBytesLeft <= 0;
            ResponseBytesLeft -= responseBytes;
        }
        if ((isAwaited || (hasSession && !isTooLargeForSession)) && !isResponseTooLarge)
            return CreateSuccessResult(Execute(operation, branchPath.Rewind()), isTooLargeForSession: isTooLargeForSession);
        long revisionBefore = view.Revision;
        ExecuteWritesOnly(operation, branchPath.Rewind());
        if (!isResponseTooLarge)
            return CreateSuccessResult(null, isTooLargeForSession: isTooLargeForSession);
        WriteEffect effect = EffectSince(revisionBefore);

        // Reject the operation outright: it changed nothing, and its response would be too large on every retry.
        if (effect == WriteEffect.Unchanged && responseBytes > ResponseSizeCalculator.BytesMax)
            return CreateRejectedResult(StoreCommandStatus.AnswerTooLarge, 0);
        return CreateSuccessResult(null, StoreCommandStatus.AppliedWithoutResponse, (long)effect, isTooLargeForSession);
    }

    /// <summary>What has happened to the keys since the store was at a revision.</summary>
    public WriteEffect EffectSince(long revision) => view.Revision == revision ? WriteEffect.Unchanged : WriteEffect.Changed;

    public StoreResult CreateSuccessResult(
        OperationResult? operationResult, StoreCommandStatus status = StoreCommandStatus.Applied, long numericResult = 0,
        bool isTooLargeForSession = false) => new()
    {
        IsTooLargeForSession = isTooLargeForSession,
        NumericResult = numericResult,
        Status = status,
        Revision = view.Revision,
        CompactedRevision = view.CompactedRevision,
        Operation = operationResult,
    };

    /// <summary>The result of a plain put that has just been applied.</summary>
    public StoreResult Put() => new()
    {
        Status = StoreCommandStatus.Applied,
        Revision = view.Revision,
        CompactedRevision = view.CompactedRevision,
        IsPlainPut = true,
    };

    public StoreResult CreateRejectedResult(StoreCommandStatus status, long errorDetail) => new()
    {
        Status = status,
        Revision = view.Revision,
        CompactedRevision = view.CompactedRevision,
        RejectionDetail = errorDetail,
    };

    private StoreResult Run(Operation operation)
    {
        TransactionBranchPath branchPath = BranchPath.Evaluate(operation, view);
        if (FindRejection(operation, branchPath) is { } rejectedResult)
            return rejectedResult;
        return CreateSuccessResult(Execute(operation, branchPath.Rewind()));
    }

    // Checks that the revisions, leases and keys that the selected branches need exist.
    private StoreResult? FindRejection(Operation operation, TransactionBranchPath branchPath)
    {
        switch (operation)
        {
            case RangeOperation { Revision: not 0 } rangeOperation when rangeOperation.Revision > view.Revision
                || rangeOperation.Revision < view.CompactedRevision:
                return CreateRejectedResult(
                    rangeOperation.Revision < view.CompactedRevision
                        ? StoreCommandStatus.Compacted
                        : StoreCommandStatus.FutureRevision, rangeOperation.Revision);
            case PutOperation { Lease: not 0 } put when !view.HasLease(put.Lease):
                return CreateRejectedResult(StoreCommandStatus.LeaseNotFound, put.Lease);
            case PutOperation put when (put.KeepsValue || put.KeepsLease) && !MvccQueryAdapter.KeyExists(view, put.Key):
                return CreateRejectedResult(StoreCommandStatus.KeyNotFound, 0);
            case TransactionOperation nested:
                foreach (Operation innerOperation in TransactionBranchPath.SelectBranch(nested.Transaction, branchPath.NextConditionResult()))
                {
                    if (FindRejection(innerOperation, branchPath) is { } rejectedResult)
                        return rejectedResult;
                }
                return null;
            default:
                return null;
        }
    }

    private OperationResult Execute(Operation operation, TransactionBranchPath branchPath) => operation switch
    {
        PutOperation put => Put(put),
        DeleteOperation delete => ExecuteDelete(delete),
        RangeOperation rangeOperation => ExecuteRange(rangeOperation),
        TransactionOperation nested => ExecuteTransaction(nested.Transaction, branchPath),
    };

    // Like Execute, but skips the reads and builds no response.
    private void ExecuteWritesOnly(Operation operation, TransactionBranchPath branchPath)
    {
        Invariant.Check(writer is not null);
        switch (operation)
        {
            case PutOperation put:
                ApplyPut(put);
                break;
            case DeleteOperation delete:
                writer.Delete(delete.Keys);
                break;
            case TransactionOperation nested:
                foreach (Operation innerOperation in TransactionBranchPath.SelectBranch(nested.Transaction, branchPath.NextConditionResult()))
                    ExecuteWritesOnly(innerOperation, branchPath);
                break;
        }
    }

    private RangeResult ExecuteRange(RangeOperation rangeOperation)
    {
        if (_readOnlyResponseBytesLeft < 0)
            return new RangeResult { Revision = view.Revision, Items = [], Count = 0, More = true };
        Storage.Mvcc.RangeResult storageResult = view.Range(
            MvccQueryAdapter.CreateRangeQuery(rangeOperation.Keys, rangeOperation.Options, Math.Max(1, _readOnlyResponseBytesLeft)));
        long resultBytes = storageResult.Items.Sum(pair => (long)ResponseSizeCalculator.PairOverheadBytes + pair.Key.Length + pair.Value.Length);
        _readOnlyResponseBytesLeft = storageResult.IsCut ? -1 : _readOnlyResponseBytesLeft - resultBytes;
        return MvccQueryAdapter.ToResult(storageResult, view.Revision);
    }

    private PutResult Put(PutOperation put)
    {
        KeyValue? previousPair = put.ReturnPrevious ? ReadLatest(KeyRange.Single(put.Key)).FirstOrDefault() : null;
        ApplyPut(put);
        long revision = view.Revision;
        if (previousPair is not null)
            return new PutResult { Revision = revision, Previous = previousPair };
        return _cachedPutResult?.Revision == revision ? _cachedPutResult : _cachedPutResult = new PutResult { Revision = revision };
    }

    private void ApplyPut(PutOperation put)
    {
        Invariant.Check(writer is not null);
        KeyValue? existingPair = put.KeepsValue || put.KeepsLease ? ReadLatest(KeyRange.Single(put.Key))[0] : null;
        long leaseId = put.KeepsLease ? existingPair!.Lease : put.Lease;
        writer.Put(put.Key, put.KeepsValue ? existingPair!.Value : put.Value, leaseId);
    }

    private DeleteResult ExecuteDelete(DeleteOperation delete)
    {
        Invariant.Check(writer is not null);
        KeyValue[] previousPairs = delete.ReturnPrevious ? ReadLatest(delete.Keys) : [];
        long deletedCount = writer.Delete(delete.Keys);
        return new DeleteResult { Revision = view.Revision, Deleted = deletedCount, Previous = previousPairs };
    }

    private TransactionResult ExecuteTransaction(Transaction transaction, TransactionBranchPath branchPath)
    {
        bool succeeded = branchPath.NextConditionResult();
        ReadOnlySpan<Operation> branch = TransactionBranchPath.SelectBranch(transaction, succeeded);
        OperationResult[] results = new OperationResult[branch.Length];
        for (int i = 0; i < results.Length; i++)
            results[i] = Execute(branch[i], branchPath);
        return new TransactionResult { Revision = view.Revision, Succeeded = succeeded, Results = results };
    }

    private KeyValue[] ReadLatest(KeyRange keyRange) =>
        MvccQueryAdapter.ToPairs(view.Range(MvccQueryAdapter.CreatePageQuery(keyRange, revision: 0, limit: 0, keysOnly: false)).Items);
}
