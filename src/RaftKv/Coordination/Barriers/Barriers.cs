using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Distributed barriers. Participants wait until a given number of them has arrived, and then all continue.</summary>
public sealed class Barriers
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _timeProvider;
    private readonly Func<string, DistributedWaitQueue> _getWaitQueue;
    private readonly LeasePool _leasePool;
    private readonly WaiterConcurrencyLimiter _waiterLimiter;
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Name, int Participants, object SharingScope), LocalBarrierParticipants> _localBarriers = [];

    internal Barriers(
        IKeyValueStore store, TimeProvider timeProvider, LeasePool leasePool, WaiterConcurrencyLimiter waiterLimiter,
        Func<string, DistributedWaitQueue> getWaitQueue) =>
        (_store, _timeProvider, _leasePool, _waiterLimiter, _getWaitQueue) = (store, timeProvider, leasePool, waiterLimiter, getWaitQueue);

    /// <summary>Arrives at a barrier and waits for the other participants. The barrier can be reused afterward.</summary>
    /// <param name="name">The barrier's name.</param>
    /// <param name="participants">The number of participants to wait for. All callers must pass the same number.</param>
    /// <param name="options">How long to wait, and how soon a crashed participant stops counting as arrived.</param>
    /// <param name="cancellationToken">Cancels the wait. The caller then no longer counts as arrived.</param>
    /// <exception cref="RaftKvException">
    /// Too few participants arrived within <see cref="WaitOptions.WaitTimeout"/> (<see cref="RaftKvError.Timeout"/>), or the cluster is unavailable.
    /// </exception>
    /// <exception cref="InvalidRequestException">An argument is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask SignalAndWaitAsync(
        string name, int participants, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        CoordinationRules.ValidatePositiveCount(participants, nameof(participants));
        WaitOptions settings = options ?? WaitOptions.Default;
        CoordinationRules.ValidateOptions(settings);
        WaitDeadline deadline = new(_timeProvider, settings.WaitTimeout);
        (string, int, object) id = (name, participants, StoreContext.Of(_store).SharingScope);
        LocalBarrierParticipants? barrier;
        lock (_lock)
        {
            if (!_localBarriers.TryGetValue(id, out barrier))
            {
                _localBarriers.Add(
                    id,
                    barrier = new LocalBarrierParticipants(
                        _store, _timeProvider, _leasePool, _waiterLimiter, _getWaitQueue(name), name, participants));
            }
            barrier.ActiveCallCount++;
        }
        try
        {
            for (bool hasPassed = false; !hasPassed;)
                hasPassed = await barrier.TryPassAsync(settings.TimeToLive, deadline, cancellationToken).InPlace();
        }
        finally
        {
            bool isLastCaller;
            lock (_lock)
                isLastCaller = --barrier.ActiveCallCount == 0 && _localBarriers.Remove(id);
            if (isLastCaller)
                barrier.Close();
        }
    }
}
