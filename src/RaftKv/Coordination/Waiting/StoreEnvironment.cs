using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>A store's clocks and random numbers. A simulation replaces them with virtual ones.</summary>
internal static class StoreEnvironment
{
    /// <summary>The clock that times holds. It continues while the machine is suspended.</summary>
    public static TimeProvider TimeOf(IKeyValueStore store) =>
        store is KeyValueStore member ? member.Time : (store as IRemoteStore)?.Time ?? ContinuousClock.Instance;

    /// <summary>The application's clock by which the store expires leases, if one was configured.</summary>
    public static TimeProvider? GivenLeaseTimeOf(IKeyValueStore store) => (store as KeyValueStore)?.GivenLeaseTime;

    /// <summary>Generates a random number for use as a unique ID.</summary>
    public static long Draw(IKeyValueStore store) => (store as KeyValueStore)?.DrawNumber() ?? Scheduler.Of(TimeOf(store)).NextRandom();
}
