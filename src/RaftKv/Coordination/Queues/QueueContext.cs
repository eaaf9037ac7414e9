namespace RaftKv.Coordination;

/// <summary>What all queues of one store share.</summary>
/// <param name="Store">The store.</param>
/// <param name="TimeProvider">The clock for timers and timeouts.</param>
/// <param name="LeasePool">The pool of the consumers' leases.</param>
internal sealed record QueueContext(IKeyValueStore Store, TimeProvider TimeProvider, LeasePool LeasePool)
{
    private readonly TimeProvider _wallClock = StoreEnvironment.CustomLeaseClockOf(Store) ?? TimeProvider;

    public QueueItemIdGenerator IdGenerator { get; } = new(Store);

    /// <summary>The date for due times. It comes from the clock by which the store expires keys.</summary>
    public DateTimeOffset Now => _wallClock.GetUtcNow();
}
