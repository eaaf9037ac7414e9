using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>What comes from outside: those of a member inside this process are virtual in a simulation.</summary>
internal static class Surroundings
{
    /// <summary>The clock that holds are counted by, which goes on while the machine sleeps.</summary>
    public static TimeProvider TimeOf(IKeyValueStore store) =>
        store is KeyValueStore member ? member.Time : (store as IRemoteStore)?.Time ?? ContinuousClock.Instance;

    /// <summary>The application's clock by which the store ends leases, if it was given one.</summary>
    public static TimeProvider? GivenLeaseTimeOf(IKeyValueStore store) => (store as KeyValueStore)?.GivenLeaseTime;

    /// <summary>Draws a number that nobody else has drawn or will.</summary>
    public static long Draw(IKeyValueStore store) => (store as KeyValueStore)?.DrawNumber() ?? Scheduler.Of(TimeOf(store)).NextRandom();
}
