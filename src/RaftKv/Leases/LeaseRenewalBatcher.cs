using RaftKv.Node.Threads;

namespace RaftKv.Leases;

/// <summary>Lets concurrent writes share the renewals of one lease. Thread-safe.</summary>
/// <remarks>A write never joins a renewal that is in flight, because the leader may have handled that renewal before the write.</remarks>
/// <param name="tryRenew">Renews a lease, and returns whether that has succeeded.</param>
/// <param name="time">The clock of the writer's timeouts. A custom lease clock may stand still.</param>
internal sealed class LeaseRenewalBatcher(Func<long, Task<bool>> tryRenew, TimeProvider time)
{
    // A renewal waits only this long for the previous one, so that a lost request does not delay later writes.
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private Task _lastSentRenewal = Task.CompletedTask;
    private Task<bool>? _unsentRenewal;

    /// <summary>Returns the result of a renewal that is sent after this call began.</summary>
    public Task<bool> JoinNextAsync(long leaseId)
    {
        TaskCompletionSource<bool> renewal;
        lock (_lock)
        {
            if (_unsentRenewal is not null)
                return _unsentRenewal;
            renewal = new();
            _unsentRenewal = renewal.Task;
        }
        _ = CompleteAsync(renewal, SendAsync(leaseId, renewal.Task));
        return renewal.Task;
    }

    private async Task<bool> SendAsync(long leaseId, Task renewal)
    {
        if (!_lastSentRenewal.IsCompleted)
            await InPlaceTask.WhenAny(_lastSentRenewal, InPlaceTask.Delay(DelayMax, time)).InPlace();
        lock (_lock)
            (_lastSentRenewal, _unsentRenewal) = (renewal, null);
        return await tryRenew(leaseId).InPlace();
    }

    private async Task CompleteAsync(TaskCompletionSource<bool> renewal, Task<bool> response)
    {
        await response.WhenEnded().InPlace();
        // The mark moves the callers' code to the thread pool, so that one caller cannot delay the others.
        using (time.MarkAsLibraryThread())
            renewal.SetFromTask(response);
    }
}
