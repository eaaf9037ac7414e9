using RaftKv.Coordination;

namespace RaftKv;

/// <summary>Distributed coordination primitives for any <see cref="IKeyValueStore"/>.</summary>
public static class CoordinationExtensions
{
    extension(IKeyValueStore store)
    {
        /// <summary>Distributed locks, exclusive or shared.</summary>
        public Locks Locks => CoordinationServices.GetOrCreateFor(store).Locks;

        /// <summary>Distributed semaphores, which limit the number of concurrent holders.</summary>
        public Semaphores Semaphores => CoordinationServices.GetOrCreateFor(store).Semaphores;

        /// <summary>Leader election: one instance is the leader, and the others are on standby.</summary>
        public Elections Elections => CoordinationServices.GetOrCreateFor(store).Elections;

        /// <summary>Partitions, which divide long-running work evenly among the instances of an application.</summary>
        public Partitions Partitions => CoordinationServices.GetOrCreateFor(store).Partitions;

        /// <summary>Barriers, at which participants wait until all have arrived.</summary>
        public Barriers Barriers => CoordinationServices.GetOrCreateFor(store).Barriers;

        /// <summary>Atomic counters.</summary>
        public Counters Counters => CoordinationServices.GetOrCreateFor(store).Counters;

        /// <summary>Work queues with at-least-once delivery.</summary>
        public Queues Queues => CoordinationServices.GetOrCreateFor(store).Queues;

        /// <summary>A registry of the live instances of services.</summary>
        public Services Services => CoordinationServices.GetOrCreateFor(store).Services;
    }
}
