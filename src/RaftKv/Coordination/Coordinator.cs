using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The coordination primitives of one store, and the lease pool that they share.</summary>
internal sealed class Coordinator
{
    private static readonly ConditionalWeakTable<IKeyValueStore, Coordinator> Instances = [];

    private readonly LeasePool _leases;
    private readonly KeyValueStore? _member;

    public Coordinator(IKeyValueStore store, TimeProvider time)
    {
        LeasePool leases = new(store, time, StoreEnvironment.CustomLeaseTimeOf(store));
        (_leases, _member) = (leases, StoreEnvironment.MemberOf(store));
        LocalWaiters localWaiters = new();
        WaiterAdmission admission = new(store);
        RestoredLeases restored = new(store, time);
        KeyQueues keyQueues = new(store, time);
        ContentionBackoff backoff = new(store, time);
        Locks = new Locks(time, CreateWaitQueue);
        Semaphores = new Semaphores(time, CreateWaitQueue);
        Elections = new Elections(store, time, restored, CreateWaitQueue);
        Barriers = new Barriers(store, time, leases, admission, CreateWaitQueue);
        Counters = new Counters(store, time, backoff);
        Queues = new Queues(store, time, leases);
        Services = new Services(store, time, restored, CreateWaitQueue);
        Transactions = new OptimisticRunner(store, time, keyQueues, backoff);
        Updates = new UpdatePipeline(store, time, keyQueues, backoff);

        WaitQueue CreateWaitQueue(string name) => new(store, leases, localWaiters, admission, name);
    }

    public Locks Locks { get; }

    public Semaphores Semaphores { get; }

    public Elections Elections { get; }

    public Barriers Barriers { get; }

    public Counters Counters { get; }

    public Queues Queues { get; }

    public Services Services { get; }

    public OptimisticRunner Transactions { get; }

    public UpdatePipeline Updates { get; }

    /// <summary>Returns the store's coordinator, which lives as long as the store.</summary>
    public static Coordinator Of(IKeyValueStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        Coordinator coordinator = Instances.GetValue(store, static added => new Coordinator(added, StoreEnvironment.TimeOf(added)));
        if (coordinator._member is { HeldLeases: null } member)
            member.HeldLeases = HeldLeasesOf(member);
        return coordinator;
    }

    // Lists the leases of all of a member's coordinators. There is one for the member itself, and one for each of its decorators.
    private static Func<int, long[]> HeldLeasesOf(KeyValueStore member) => countMax =>
        [.. Instances.Where(pair => pair.Value._member == member).SelectMany(pair => pair.Value._leases.ListHeld(countMax)).Take(countMax)];
}
