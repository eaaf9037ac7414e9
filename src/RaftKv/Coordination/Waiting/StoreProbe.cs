using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Finds out whether the store is available. Callers share each probe, so an outage costs a process one request a second.</summary>
/// <remarks>A probe changes nothing. Its key only has to be one that the caller has permission for.</remarks>
internal sealed class StoreProbe(IKeyValueStore store, TimeProvider timeProvider)
{
    public static readonly TimeSpan RetryInterval = RetryBackoff.DelayMax;

    // Failures that are closer together belong to one outage.
    private static readonly TimeSpan OutageGapMax = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private readonly Dictionary<(TimeSpan Delay, bool NeedsSpace), TaskCompletionSource<bool>> _pendingProbes = [];
    private long? _lastFailureAt;

    private bool IsInOutage => _lastFailureAt is { } lastFailureAt && timeProvider.GetElapsedTime(lastFailureAt) <= OutageGapMax;

    /// <summary>Records a failure, and returns whether it is the first of an outage. Only that one should be logged.</summary>
    public bool RecordFailure()
    {
        lock (_lock)
        {
            bool isFirst = !IsInOutage;
            _lastFailureAt = timeProvider.GetTimestamp();
            return isFirst;
        }
    }

    /// <summary>Joins the next probe, which is sent after at most <paramref name="delay"/>.</summary>
    /// <param name="key">A single key.</param>
    /// <param name="delay">The time between two probes.</param>
    /// <param name="needsSpace">Whether the store must accept puts. The caller must then not be using the reserve.</param>
    /// <returns>Whether the store is available. The task does not fail.</returns>
    public Task<bool> JoinNextAsync(KeyRange key, TimeSpan delay, bool needsSpace = false)
    {
        TaskCompletionSource<bool>? probe;
        lock (_lock)
        {
            if (_pendingProbes.TryGetValue((delay, needsSpace), out probe))
                return probe.Task;
            _pendingProbes[(delay, needsSpace)] = probe = new();
        }
        _ = SendSharedAsync();
        return probe.Task;

        async Task SendSharedAsync()
        {
            StoreContext.EnterSharingScope(store);
            await InPlaceTask.Delay(delay, timeProvider).InPlace();
            bool isAvailable = await SendAsync(key, needsSpace).InPlace();
            lock (_lock)
            {
                _pendingProbes.Remove((delay, needsSpace));
                // A failed probe continues an outage that a caller has logged, but does not begin one.
                if (!isAvailable && IsInOutage)
                    _lastFailureAt = timeProvider.GetTimestamp();
            }
            InlineCompletionRunner.RunAsLibraryThread(store, () => probe.SetResult(isAvailable));
        }
    }

    /// <summary>Joins one probe after another, until the store is available or the caller gives up. The task does not fail.</summary>
    /// <param name="key">A single key.</param>
    /// <param name="delay">The time between two probes.</param>
    /// <param name="beforeEachProbe">Reports the caller's failure again, because only a failure that outlasts the startup is logged.</param>
    /// <param name="stopTask">Ends the wait immediately.</param>
    /// <param name="deadline">Ends the wait after the current probe.</param>
    public async Task WaitUntilAvailableAsync(
        KeyRange key, TimeSpan delay, Action? beforeEachProbe = null, Task? stopTask = null, WaitDeadline? deadline = null)
    {
        for (bool isAvailable = false; !isAvailable && stopTask is not { IsCompleted: true } && deadline is not { IsExpired: true };)
        {
            beforeEachProbe?.Invoke();
            Task<bool> probe = JoinNextAsync(key, delay);
            isAvailable = (stopTask is null || (await InPlaceTask.WhenAny(probe, stopTask).InPlace()).Is(probe)) && await probe.InPlace();
        }
    }

    /// <summary>Sends a probe now. Any other failure than an outage counts as a response, which the caller's next request reports.</summary>
    public async Task<bool> SendAsync(KeyRange key, bool needsSpace = false)
    {
        TraceSuppressor.Suppress();
        try
        {
            // A full store rejects a transaction with a put before it evaluates the condition, which is never true.
            await store.TransactAsync(needsSpace
                ? Transaction.When(Compare.Version(key).Less(0)).Then(Operation.Put(key.Start, default))
                : Transaction.Always(Operation.Range(key))).InPlace();
            return true;
        }
        catch (Exception failure)
        {
            return !TransientFailureClassifier.IsOutage(failure);
        }
    }
}
