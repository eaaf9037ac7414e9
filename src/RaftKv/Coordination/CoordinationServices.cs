using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The coordination primitives of one store, and the lease pool that they share.</summary>
internal sealed class CoordinationServices
{
    private static readonly ConditionalWeakTable<IKeyValueStore, CoordinationServices> Instances = [];

    private readonly LeasePool _leases;
    private readonly KeyValueStore? _embeddedStore;

    public CoordinationServices(IKeyValueStore store, TimeProvider time)
    {
        LeasePool leases = new(store, time, StoreEnvironment.CustomLeaseClockOf(store));
        (_leases, _embeddedStore) = (leases, StoreEnvironment.EmbeddedStoreOf(store));
        LocalWaiterRegistry localWaiters = new();
        WaiterConcurrencyLimiter admission = new(store);
        RestoredLeaseVerifier restoredLeases = new(store, time);
        LocalKeyLockTable keyLocks = new(store, time);
        ContentionBackoff backoff = new(store, time);
        Locks = new Locks(time, CreateWaitQueue);
        Semaphores = new Semaphores(time, CreateWaitQueue);
        Elections = new Elections(store, time, restoredLeases, CreateWaitQueue);
        Barriers = new Barriers(store, time, leases, admission, CreateWaitQueue);
        Counters = new Counters(store, time, backoff);
        Queues = new Queues(store, time, leases);
        Services = new Services(store, time, restoredLeases, CreateWaitQueue);
        Transactions = new OptimisticTransactionRunner(store, time, keyLocks, backoff);
        Updates = new UpdatePipeline(store, time, keyLocks, backoff);

        WaitQueue CreateWaitQueue(string name) => new(store, leases, localWaiters, admission, name);
    }

    public Locks Locks { get; }

    public Semaphores Semaphores { get; }

    public Elections Elections { get; }

    public Barriers Barriers { get; }

    public Counters Counters { get; }

    public Queues Queues { get; }

    public Services Services { get; }

    public OptimisticTransactionRunner Transactions { get; }

    public UpdatePipeline Updates { get; }

    /// <summary>Returns the store's coordinator, which lives as long as the store.</summary>
    public static CoordinationServices Of(IKeyValueStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        CoordinationServices coordinator = Instances.GetValue(
            store, static added => new CoordinationServices(added, StoreEnvironment.TimeProviderOf(added)));
        if (coordinator._embeddedStore is { GetHeldLeaseIds: null } member)
            member.GetHeldLeaseIds = HeldLeasesOf(member);
        return coordinator;
    }

    // Lists the leases of all of a member's coordinators. There is one for the member itself, and one for each of its decorators.
    private static Func<int, long[]> HeldLeasesOf(KeyValueStore member) => countMax =>
        [.. Instances.Where(pair => pair.Value._embeddedStore == member).SelectMany(
            pair => pair.Value._leases.ListHeldLeaseIds(countMax)).Take(countMax)];
}
