using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Adds items to the groups of a queue. A group takes the place of the delay, because the two cannot be combined.</summary>
public static class QueueGroupExtensions
{
    /// <summary>Adds an item to the end of a group.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    public static ValueTask<string> EnqueueAsync(
        this Queues queues, string name, ReadOnlyMemory<byte> value, string? group, CancellationToken cancellationToken = default) =>
        ProducerFor(queues, name).SendAsync(value, dueTime: null, group, cancellationToken).ToApplication();

    /// <summary>Adds an item as JSON to the end of a group.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    public static ValueTask<string> EnqueueAsync<T>(
        this Queues queues, string name, T value, JsonTypeInfo<T> type, string? group, CancellationToken cancellationToken = default) =>
        queues.EnqueueAsync(name, JsonValueSerializer.Serialize(value, type), group, cancellationToken);

    /// <summary>Adds an item to a group when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public static ValueTask<string> EnqueueAsync(
        this Queues queues, OptimisticTransaction transaction, string name, ReadOnlyMemory<byte> value, string? group,
        CancellationToken cancellationToken = default) =>
        ProducerFor(queues, name).AddToTransactionAsync(transaction, value, dueTime: null, group, cancellationToken).ToApplication();

    /// <summary>Adds an item as JSON to a group when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public static ValueTask<string> EnqueueAsync<T>(
        this Queues queues, OptimisticTransaction transaction, string name, T value, JsonTypeInfo<T> type, string? group,
        CancellationToken cancellationToken = default) =>
        queues.EnqueueAsync(transaction, name, JsonValueSerializer.Serialize(value, type), group, cancellationToken);

    /// <summary>Creates an operation that adds an item to a group, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The commit determines the item's position in the group.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<Operation> PrepareEnqueueAsync(
        this Queues queues, string name, ReadOnlyMemory<byte> value, string? group, CancellationToken cancellationToken = default) =>
        (await ProducerFor(queues, name).PrepareAsync(value, dueTime: null, group, cancellationToken).InPlace()).Operation;

    /// <summary>Creates an operation that adds an item as JSON to a group, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="queues">The store's queues.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="group">The group, of 1 to 128 bytes in UTF-8, or null. Its items are handled one at a time, in commit order.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The commit determines the item's position in the group.</returns>
    /// <exception cref="InvalidRequestException">The group is empty or too long.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public static ValueTask<Operation> PrepareEnqueueAsync<T>(
        this Queues queues, string name, T value, JsonTypeInfo<T> type, string? group, CancellationToken cancellationToken = default) =>
        queues.PrepareEnqueueAsync(name, JsonValueSerializer.Serialize(value, type), group, cancellationToken);

    private static QueueProducer ProducerFor(Queues queues, string name)
    {
        ArgumentNullException.ThrowIfNull(queues);
        return queues.ProducerFor(name);
    }
}
