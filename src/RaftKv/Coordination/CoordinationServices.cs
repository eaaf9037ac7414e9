using System.Runtime.CompilerServices;
using RaftKv.Diagnostics;

namespace RaftKv.Coordination;

/// <summary>The coordination primitives of one store, and the lease pool that they share.</summary>
internal sealed class CoordinationServices
{
    private static readonly ConditionalWeakTable<IKeyValueStore, CoordinationServices> Instances = [];

    private readonly LeasePool _leasePool;
    private readonly StoreDiagnostics? _diagnostics;

    public CoordinationServices(IKeyValueStore store, TimeProvider timeProvider)
    {
        store = IsolatedDecorator.Around(store);
        StoreContext context = StoreContext.Of(store);
        LeasePool leasePool = _leasePool = new(store, timeProvider, context.CustomLeaseClock);
        _diagnostics = context.Diagnostics;
        LocalWaiterRegistry localWaiters = new();
        WaiterConcurrencyLimiter waiterLimiter = new(store);
        RestoredLeaseVerifier restoredLeaseVerifier = new(store, timeProvider);
        LocalKeyLockTable keyLocks = new(store, timeProvider);
        ContentionBackoff backoff = new(store, timeProvider);
        LockTelemetry lockTelemetry = new(store, timeProvider);
        Locks = new Locks(lockTelemetry, CreateWaitQueue);
        Semaphores = new Semaphores(lockTelemetry, CreateWaitQueue);
        Elections = new Elections(store, timeProvider, restoredLeaseVerifier, CreateWaitQueue);
        Barriers = new Barriers(store, timeProvider, leasePool, waiterLimiter, CreateWaitQueue);
        Partitions = new Partitions(leasePool);
        Counters = new Counters(store, timeProvider, keyLocks, backoff);
        Probes = new PerSharingScope<StoreProbe>(store, () => new StoreProbe(store, timeProvider));
        Queues = new Queues(store, timeProvider, leasePool, Probes);
        Services = new Services(store, timeProvider, restoredLeaseVerifier, CreateWaitQueue);
        TransactionRunner = new OptimisticTransactionRunner(store, timeProvider, keyLocks, backoff);
        UpdatePipeline = new UpdatePipeline(store, timeProvider, keyLocks, backoff);

        DistributedWaitQueue CreateWaitQueue(string name) => new(store, leasePool, localWaiters, waiterLimiter, name);
    }

    public Locks Locks { get; }

    public Semaphores Semaphores { get; }

    public Elections Elections { get; }

    public Barriers Barriers { get; }

    public Partitions Partitions { get; }

    public Counters Counters { get; }

    public Queues Queues { get; }

    public PerSharingScope<StoreProbe> Probes { get; }

    public Services Services { get; }

    public OptimisticTransactionRunner TransactionRunner { get; }

    public UpdatePipeline UpdatePipeline { get; }

    /// <summary>Returns the store's coordinator, which lives as long as the store.</summary>
    public static CoordinationServices GetOrCreateFor(IKeyValueStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        CoordinationServices services = Instances.GetValue(
            IsolatedDecorator.Around(store), static newStore => new CoordinationServices(newStore, StoreContext.Of(newStore).Clock));
        if (services._diagnostics is { GetHeldLeaseIds: null } diagnostics)
            ReportLeasesTo(diagnostics);
        return services;
    }

    // Lists the leases of all of a member's coordinators. There is one for the member itself, and one for each of its decorators.
    private static void ReportLeasesTo(StoreDiagnostics diagnostics)
    {
        IEnumerable<LeasePool> pools =
            Instances.Where(pair => pair.Value._diagnostics == diagnostics).Select(static pair => pair.Value._leasePool);
        diagnostics.GetLeaseUses = leaseIds => [.. pools.SelectMany(pool => pool.DescribeHeldLeases(leaseIds))];
        diagnostics.GetHeldLeaseIds = countMax => [.. pools.SelectMany(pool => pool.ListHeldLeaseIds(countMax)).Take(countMax)];
    }
}
