using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads and opens a barrier for all participants of this process, with one request in flight and one watch.</summary>
/// <remarks>
/// Opening the barrier needs a list of all participants. If every process that sees enough arrivals read it, the cost would be quadratic. A process
/// therefore leaves the opening to the participant that arrived last.
/// </remarks>
/// <param name="store">The store.</param>
/// <param name="name">The barrier's name.</param>
/// <param name="waitQueue">The participants' keys.</param>
/// <param name="participantCount">The size of a group.</param>
/// <param name="closedToken">Canceled when the last participant of this process has left.</param>
internal sealed class BarrierMonitor(IKeyValueStore store, string name, WaitQueue waitQueue, int participantCount, CancellationToken closedToken)
{
    private readonly Lock _lock = new();
    private TaskCompletionSource<CheckResult>? _nextCheck;
    private long _nextArrivalRevision;
    private bool _isChecking;
    private Lazy<Task>? _markerChangedTask;

    /// <summary>Returns the result of a check that begins after this call.</summary>
    /// <param name="arrivalRevision">The create revision of the caller's key, or <see cref="long.MaxValue"/> to act as the last participant.</param>
    public Task<CheckResult> CheckAsync(long arrivalRevision)
    {
        Task<CheckResult> nextCheck;
        bool wasChecking;
        lock (_lock)
        {
            nextCheck = (_nextCheck ??= new TaskCompletionSource<CheckResult>()).Task;
            _nextArrivalRevision = Math.Max(_nextArrivalRevision, arrivalRevision);
            (wasChecking, _isChecking) = (_isChecking, true);
        }
        if (!wasChecking)
            _ = RunChecksAsync();
        return nextCheck;
    }

    private async Task RunChecksAsync()
    {
        TraceSuppressor.Suppress();
        while (TakeNextCheck() is ({ } nextCheck, long arrivalRevision))
        {
            try
            {
                CheckResult state = await ReadAsync(arrivalRevision).InPlace();
                InlineCompletion.Complete(store, () => nextCheck.SetResult(state));
            }
            catch (Exception error)
            {
                InlineCompletion.Complete(store, () => nextCheck.SetException(error));
                // Mark the exception as observed, because all participants may have left.
                _ = nextCheck.Task.Exception;
            }
        }
    }

    private (TaskCompletionSource<CheckResult>? Next, long Arrival) TakeNextCheck()
    {
        lock (_lock)
        {
            (TaskCompletionSource<CheckResult>? nextCheck, long arrivalRevision) = (_nextCheck, _nextArrivalRevision);
            (_nextCheck, _nextArrivalRevision, _isChecking) = (null, 0, nextCheck is not null);
            return (nextCheck, arrivalRevision);
        }
    }

    private async ValueTask<CheckResult> ReadAsync(long arrivalRevision)
    {
        Transaction readTransaction = Transaction.Always(
            Operation.Get(name), Operation.Range(BarrierMarker.FallbackKey(name)),
            Operation.Range(waitQueue.Keys, new RangeOptions { CountOnly = true }));
        TransactionResult result = await store.TransactAsync(readTransaction, closedToken).InPlace();
        (KeyValue? primaryMarker, KeyValue? fallbackMarker) = (SinglePairOrNull(result.Results[0]), SinglePairOrNull(result.Results[1]));
        BarrierMarker marker = new(name, primaryMarker, fallbackMarker);
        // List the participants only if enough may have arrived. The count is an upper bound, because it includes other keys under the name.
        bool mayOpen = arrivalRevision > marker.PassedRevision
            && ((RangeResult)result.Results[2]).Count - (fallbackMarker is null ? 0 : 1) >= participantCount;
        bool isDeferred = mayOpen && await HasLaterArrivalAsync(arrivalRevision).InPlace();
        if (mayOpen && !isDeferred && await TryOpenAsync(marker).InPlace())
            return new CheckResult(marker.PassedRevision, MarkerChangedTask: null, IsDeferred: false);
        // Reuse a pending watch from an earlier check, because it also reports every change after this check.
        if (_markerChangedTask is null or { IsValueCreated: true, Value.IsCompleted: true })
            _markerChangedTask = new Lazy<Task>(
                () => KeyChangeWaiter.WaitForAnyChangeAsync(store, marker.WatchedKeys, result.Revision, closedToken).AsTask());
        return new CheckResult(marker.PassedRevision, _markerChangedTask, isDeferred);
    }

    private async ValueTask<bool> HasLaterArrivalAsync(long arrivalRevision)
    {
        RangeOptions newestOptions = new() { SortBy = SortBy.CreateRevision, Descending = true, Limit = 1 };
        RangeResult rangeResult = await store.RangeAsync(waitQueue.Keys, newestOptions, closedToken).InPlace();
        return rangeResult.Items is [var newestArrival] && newestArrival.CreateRevision > arrivalRevision && waitQueue.IsContender(newestArrival);
    }

    // Lets all complete groups of participants pass. Returns false if no group is complete.
    private async ValueTask<bool> TryOpenAsync(BarrierMarker marker)
    {
        RangeOptions waitingOptions = new() { SortBy = SortBy.CreateRevision, KeysOnly = true, CreateRevisionMin = marker.PassedRevision + 1 };
        RangeResult rangeResult = await store.RangeAsync(waitQueue.Keys, waitingOptions, closedToken).InPlace();
        List<KeyValue> arrivals = await waitQueue.SelectContendersAsync(rangeResult, closedToken).InPlace();
        int passingCount = arrivals.Count / participantCount * participantCount;
        if (passingCount > 0)
            await marker.AdvanceAsync(store, waitQueue, arrivals[passingCount - 1].CreateRevision, closedToken).InPlace();
        return passingCount > 0;
    }

    private static KeyValue? SinglePairOrNull(OperationResult readResult) => ((RangeResult)readResult).Items is [var pair] ? pair : null;

    /// <param name="PassedRevision">Participants with this create revision or an older one have passed.</param>
    /// <param name="MarkerChangedTask">Completes when the marker may have changed. Null if it has changed already.</param>
    /// <param name="IsDeferred">Whether a group may be complete, and a later participant is expected to open the barrier.</param>
    internal sealed record CheckResult(long PassedRevision, Lazy<Task>? MarkerChangedTask, bool IsDeferred);
}
