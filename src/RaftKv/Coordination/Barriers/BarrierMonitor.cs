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
/// <param name="participants">The size of a group.</param>
/// <param name="closed">Canceled when the last participant of this process has left.</param>
internal sealed class BarrierMonitor(IKeyValueStore store, string name, WaitQueue waitQueue, int participants, CancellationToken closed)
{
    private readonly Lock _lock = new();
    private TaskCompletionSource<State>? _nextCheck;
    private long _nextArrival;
    private bool _isChecking;
    private Lazy<Task>? _changed;

    /// <summary>Returns the result of a check that begins after this call.</summary>
    /// <param name="arrival">The create revision of the caller's key, or <see cref="long.MaxValue"/> to act as the last participant.</param>
    public Task<State> CheckAsync(long arrival)
    {
        Task<State> next;
        bool wasChecking;
        lock (_lock)
        {
            next = (_nextCheck ??= new TaskCompletionSource<State>()).Task;
            _nextArrival = Math.Max(_nextArrival, arrival);
            (wasChecking, _isChecking) = (_isChecking, true);
        }
        if (!wasChecking)
            _ = RunAsync();
        return next;
    }

    private async Task RunAsync()
    {
        BackgroundTrace.Suppress();
        while (TakeNext() is ({ } next, long arrival))
        {
            try
            {
                State state = await ReadAsync(arrival).InPlace();
                InlineCompletion.Complete(store, () => next.SetResult(state));
            }
            catch (Exception error)
            {
                InlineCompletion.Complete(store, () => next.SetException(error));
                // Mark the exception as observed, because all participants may have left.
                _ = next.Task.Exception;
            }
        }
    }

    private (TaskCompletionSource<State>? Next, long Arrival) TakeNext()
    {
        lock (_lock)
        {
            (TaskCompletionSource<State>? next, long arrival) = (_nextCheck, _nextArrival);
            (_nextCheck, _nextArrival, _isChecking) = (null, 0, next is not null);
            return (next, arrival);
        }
    }

    private async ValueTask<State> ReadAsync(long arrival)
    {
        Transaction read = Transaction.Always(
            Operation.Get(name), Operation.Range(BarrierMarker.FallbackKey(name)),
            Operation.Range(waitQueue.Keys, new RangeOptions { CountOnly = true }));
        TransactionResult result = await store.TransactAsync(read, closed).InPlace();
        (KeyValue? primary, KeyValue? fallback) = (Single(result.Results[0]), Single(result.Results[1]));
        BarrierMarker marker = new(name, primary, fallback);
        // List the participants only if enough may have arrived. The count is an upper bound, because it includes other keys under the name.
        bool mayOpen = arrival > marker.PassedRevision && ((RangeResult)result.Results[2]).Count - (fallback is null ? 0 : 1) >= participants;
        bool isDeferred = mayOpen && await HasLaterArrivalAsync(arrival).InPlace();
        if (mayOpen && !isDeferred && await TryOpenAsync(marker).InPlace())
            return new State(marker.PassedRevision, Changed: null, IsDeferred: false);
        // Reuse a pending watch from an earlier check, because it also reports every change after this check.
        if (_changed is null or { IsValueCreated: true, Value.IsCompleted: true })
            _changed = new Lazy<Task>(() => ChangeWait.NextOfAnyAsync(store, marker.Keys, result.Revision, closed).AsTask());
        return new State(marker.PassedRevision, _changed, isDeferred);
    }

    private async ValueTask<bool> HasLaterArrivalAsync(long arrival)
    {
        RangeOptions newest = new() { SortBy = SortBy.CreateRevision, Descending = true, Limit = 1 };
        RangeResult found = await store.RangeAsync(waitQueue.Keys, newest, closed).InPlace();
        return found.Items is [var last] && last.CreateRevision > arrival && waitQueue.IsContender(last);
    }

    // Lets all complete groups of participants pass. Returns false if no group is complete.
    private async ValueTask<bool> TryOpenAsync(BarrierMarker marker)
    {
        RangeOptions waiting = new() { SortBy = SortBy.CreateRevision, KeysOnly = true, CreateRevisionMin = marker.PassedRevision + 1 };
        RangeResult found = await store.RangeAsync(waitQueue.Keys, waiting, closed).InPlace();
        List<KeyValue> arrived = await waitQueue.SelectContendersAsync(found, closed).InPlace();
        int passingCount = arrived.Count / participants * participants;
        if (passingCount > 0)
            await marker.AdvanceAsync(store, waitQueue, arrived[passingCount - 1].CreateRevision, closed).InPlace();
        return passingCount > 0;
    }

    private static KeyValue? Single(OperationResult read) => ((RangeResult)read).Items is [var pair] ? pair : null;

    /// <param name="PassedRevision">Participants with this create revision or an older one have passed.</param>
    /// <param name="Changed">Completes when the marker may have changed. Null if it has changed already.</param>
    /// <param name="IsDeferred">Whether a group may be complete, and a later participant is expected to open the barrier.</param>
    internal sealed record State(long PassedRevision, Lazy<Task>? Changed, bool IsDeferred);
}
