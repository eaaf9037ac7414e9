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
/// <param name="groupSize">The size of a group.</param>
/// <param name="closedToken">Canceled when the last participant of this process has left.</param>
internal sealed class BarrierMonitor(
    IKeyValueStore store, string name, DistributedWaitQueue waitQueue, int groupSize, CancellationToken closedToken)
{
    private readonly Lock _lock = new();
    private TaskCompletionSource<BarrierCheckResult>? _nextCheck;
    private long _nextCheckArrivalRevision;
    private bool _isChecking;
    private Lazy<Task>? _markerChangedTask;

    /// <summary>Returns the result of a check that begins after this call.</summary>
    /// <param name="arrivalRevision">The create revision of the caller's key, or <see cref="long.MaxValue"/> to act as the last participant.</param>
    public Task<BarrierCheckResult> WaitForNextCheckAsync(long arrivalRevision)
    {
        Task<BarrierCheckResult> nextCheck;
        bool wasChecking;
        lock (_lock)
        {
            nextCheck = (_nextCheck ??= new TaskCompletionSource<BarrierCheckResult>()).Task;
            _nextCheckArrivalRevision = Math.Max(_nextCheckArrivalRevision, arrivalRevision);
            (wasChecking, _isChecking) = (_isChecking, true);
        }
        if (!wasChecking)
            _ = RunChecksAsync();
        return nextCheck;
    }

    private async Task RunChecksAsync()
    {
        StoreContext.EnterSharingScope(store);
        TraceSuppressor.Suppress();
        while (TakeNextCheck() is ({ } nextCheck, long arrivalRevision))
        {
            try
            {
                BarrierCheckResult checkResult = await CheckBarrierAsync(arrivalRevision).InPlace();
                InlineCompletionRunner.RunAsLibraryThread(store, () => nextCheck.SetResult(checkResult));
            }
            catch (Exception error)
            {
                InlineCompletionRunner.RunAsLibraryThread(store, () => nextCheck.SetException(error));
                // Mark the exception as observed, because all participants may have left.
                _ = nextCheck.Task.Exception;
            }
        }
    }

    private (TaskCompletionSource<BarrierCheckResult>? Next, long Arrival) TakeNextCheck()
    {
        lock (_lock)
        {
            (TaskCompletionSource<BarrierCheckResult>? nextCheck, long arrivalRevision) = (_nextCheck, _nextCheckArrivalRevision);
            (_nextCheck, _nextCheckArrivalRevision, _isChecking) = (null, 0, nextCheck is not null);
            return (nextCheck, arrivalRevision);
        }
    }

    private async ValueTask<BarrierCheckResult> CheckBarrierAsync(long arrivalRevision)
    {
        Transaction readTransaction = Transaction.Always(
            Operation.Get(name), Operation.Range(BarrierProgressMarker.FallbackKey(name)),
            Operation.Range(waitQueue.Reader.Keys, new RangeOptions { CountOnly = true }));
        TransactionResult result = await store.TransactAsync(readTransaction, closedToken).InPlace();
        (KeyValue? primaryMarker, KeyValue? fallbackMarker) = (SinglePairOrNull(result.Results[0]), SinglePairOrNull(result.Results[1]));
        BarrierProgressMarker marker = new(name, primaryMarker, fallbackMarker);
        // List the participants only if enough may have arrived. The count is an upper bound, because it includes other keys under the name.
        bool mayOpen = arrivalRevision > marker.LastPassedArrivalRevision
            && ((RangeResult)result.Results[2]).Count - (fallbackMarker is null ? 0 : 1) >= groupSize;
        bool isLeftToLaterArrival = mayOpen && await HasLaterArrivalAsync(arrivalRevision).InPlace();
        if (mayOpen && !isLeftToLaterArrival && await TryReleaseFullGroupsAsync(marker).InPlace())
            return new BarrierCheckResult(marker.LastPassedArrivalRevision, MarkerChangedTask: null, IsLeftToLaterArrival: false);
        // Reuse a pending watch from an earlier check, because it also reports every change after this check.
        if (_markerChangedTask is null or { IsValueCreated: true, Value.IsCompleted: true })
            _markerChangedTask = new Lazy<Task>(() => WatchMarkerAsync(marker, result.Revision));
        return new BarrierCheckResult(marker.LastPassedArrivalRevision, _markerChangedTask, isLeftToLaterArrival);
    }

    private async Task WatchMarkerAsync(BarrierProgressMarker marker, long afterRevision)
    {
        StoreContext.EnterSharingScope(store);
        await KeyChangeWaiter.WaitForAnyChangeAsync(store, marker.WatchedKeys, afterRevision, closedToken).InPlace();
    }

    private async ValueTask<bool> HasLaterArrivalAsync(long arrivalRevision)
    {
        RangeOptions newestArrivalQuery = new() { SortBy = SortBy.CreateRevision, Descending = true, Limit = 1 };
        RangeResult rangeResult = await store.RangeAsync(waitQueue.Reader.Keys, newestArrivalQuery, closedToken).InPlace();
        return rangeResult.Items is [var newestArrival] && newestArrival.CreateRevision > arrivalRevision
            && waitQueue.Reader.IsWaiterOrHolderKey(newestArrival);
    }

    // Lets all complete groups of participants pass. Returns false if no group is complete.
    private async ValueTask<bool> TryReleaseFullGroupsAsync(BarrierProgressMarker marker)
    {
        RangeOptions waitingArrivalsQuery = new()
        {
            SortBy = SortBy.CreateRevision,
            KeysOnly = true,
            CreateRevisionMin = marker.LastPassedArrivalRevision + 1,
        };
        RangeResult rangeResult = await store.RangeAsync(waitQueue.Reader.Keys, waitingArrivalsQuery, closedToken).InPlace();
        List<KeyValue> arrivals = await waitQueue.Reader.SelectContendersAsync(rangeResult, closedToken).InPlace();
        int passingCount = arrivals.Count / groupSize * groupSize;
        if (passingCount > 0)
            await marker.AdvanceIfUnchangedAsync(store, waitQueue, arrivals[passingCount - 1].CreateRevision, closedToken).InPlace();
        return passingCount > 0;
    }

    private static KeyValue? SinglePairOrNull(OperationResult readResult) => ((RangeResult)readResult).Items is [var pair] ? pair : null;

    /// <param name="LastPassedArrivalRevision">Participants with this create revision or an older one have passed.</param>
    /// <param name="MarkerChangedTask">Completes when the marker may have changed. Null if it has changed already.</param>
    /// <param name="IsLeftToLaterArrival">Whether a group may be complete, and a later participant is expected to open the barrier.</param>
    internal sealed record BarrierCheckResult(long LastPassedArrivalRevision, Lazy<Task>? MarkerChangedTask, bool IsLeftToLaterArrival);
}
