using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Overloads of the coordination calls that take a cancellation token without options.</summary>
/// <remarks>They are extension methods, so a call that passes <c>default</c> for the options is not ambiguous.</remarks>
public static class CoordinationCallExtensions
{
    /// <summary>Acquires a lock with the default options.</summary>
    public static ValueTask<LockHandle> AcquireAsync(this Locks locks, string name, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(locks);
        return locks.AcquireAsync(name, options: null, cancellationToken);
    }

    /// <summary>Acquires a lock with the default options, or returns null if it is not free within a minute.</summary>
    public static ValueTask<LockHandle?> AcquireOrDefaultAsync(this Locks locks, string name, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(locks);
        return locks.AcquireOrDefaultAsync(name, options: null, cancellationToken);
    }

    /// <summary>Acquires a lock without waiting. Returns null if another caller holds it or is waiting for it.</summary>
    public static ValueTask<LockHandle?> TryAcquireAsync(this Locks locks, string name, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(locks);
        return locks.TryAcquireAsync(name, options: null, cancellationToken);
    }

    /// <summary>Acquires a permit with the default options.</summary>
    public static ValueTask<SemaphoreHandle> AcquireAsync(this Semaphores semaphores, string name, int countMax, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(semaphores);
        return semaphores.AcquireAsync(name, countMax, options: null, cancellationToken);
    }

    /// <summary>Arrives at a barrier, and waits for the other participants with the default options.</summary>
    public static ValueTask SignalAndWaitAsync(this Barriers barriers, string name, int participants, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(barriers);
        return barriers.SignalAndWaitAsync(name, participants, options: null, cancellationToken);
    }

    /// <summary>Atomically adds 1 to a counter, and returns its new value.</summary>
    public static ValueTask<long> AddAsync(this Counters counters, string name, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(counters);
        return counters.AddAsync(name, amount: 1, cancellationToken);
    }

    /// <summary>Creates a lease with a generated ID.</summary>
    public static ValueTask<LeaseGrant> GrantAsync(this ILeases leases, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(leases);
        return leases.GrantAsync(timeToLive, id: 0, cancellationToken);
    }

    /// <summary>Registers an instance with the default options.</summary>
    public static ValueTask<ServiceRegistration> RegisterAsync(
        this Services services, string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(services);
        return services.RegisterAsync(name, value, options: null, cancellationToken);
    }

    /// <summary>Takes the next item with the default options.</summary>
    public static ValueTask<QueueItem?> TakeAsync(this Queues queues, string name, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.TakeAsync(name, options: null, cancellationToken);
    }

    /// <summary>Completes an item without further writes.</summary>
    public static ValueTask CompleteAsync(this QueueItem item, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(item);
        return item.CompleteAsync(results: null, cancellationToken);
    }

    /// <summary>Enqueues a value as JSON, without a delay.</summary>
    public static ValueTask EnqueueAsync<T>(this Queues queues, string name, T value, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.EnqueueAsync(name, value, type, TimeSpan.Zero, cancellationToken);
    }

    /// <summary>Enqueues an item that is due now, and returns its ID.</summary>
    public static ValueTask<string> ScheduleAsync(this Queues queues, string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.ScheduleAsync(name, value, due: null, cancellationToken);
    }

    /// <summary>Enqueues a value as JSON that is due now, and returns its ID.</summary>
    public static ValueTask<string> ScheduleAsync<T>(
        this Queues queues, string name, T value, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.ScheduleAsync(name, value, type, due: null, cancellationToken);
    }

    /// <summary>Returns an operation that enqueues an item without a delay.</summary>
    public static ValueTask<Operation> PrepareEnqueueAsync(
        this Queues queues, string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.PrepareEnqueueAsync(name, value, TimeSpan.Zero, cancellationToken);
    }

    /// <summary>Returns an operation that enqueues a value as JSON, without a delay.</summary>
    public static ValueTask<Operation> PrepareEnqueueAsync<T>(
        this Queues queues, string name, T value, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.PrepareEnqueueAsync(name, value, type, TimeSpan.Zero, cancellationToken);
    }
}
