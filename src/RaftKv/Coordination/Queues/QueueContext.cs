namespace RaftKv.Coordination;

/// <summary>What the queues of one store share, among the callers that may share it.</summary>
/// <param name="Store">The store.</param>
/// <param name="TimeProvider">The clock for timers and timeouts.</param>
/// <param name="LeasePool">The pool of the consumers' leases.</param>
/// <param name="IdGenerator">The source of item IDs.</param>
/// <param name="Probe">The back-off during an outage.</param>
internal sealed record QueueContext(
    IKeyValueStore Store, TimeProvider TimeProvider, LeasePool LeasePool, QueueItemIdGenerator IdGenerator, StoreProbe Probe)
{
    private readonly TimeProvider _wallClock = StoreContext.Of(Store).CustomLeaseClock ?? TimeProvider;

    public PresenceLeasePool PresenceLeases { get; } = new(LeasePool);

    /// <summary>The date for due times. It comes from the clock by which the store expires keys.</summary>
    public DateTimeOffset Now => _wallClock.GetUtcNow();
}
