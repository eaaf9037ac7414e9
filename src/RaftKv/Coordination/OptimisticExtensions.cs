using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Optimistic transactions over any <see cref="IKeyValueStore"/>: a function reads and writes keys, and runs again on a conflict.</summary>
public static class OptimisticExtensions
{
    /// <summary>Runs a function as a serializable transaction. If a key or range that it read changes before the commit, it runs again.</summary>
    /// <param name="store">The store.</param>
    /// <param name="function">
    /// Reads and writes through the transaction. It must have no other side effects, because it may run again, on a thread pool thread. If it throws,
    /// nothing is written and the exception reaches the caller.
    /// </param>
    /// <param name="cancellationToken">Cancels the call. A commit that is in flight may still be applied.</param>
    /// <returns>What the function returned in the attempt that committed.</returns>
    /// <exception cref="RaftKvException">
    /// The call failed, or conflicts continued for one minute (<see cref="RaftKvError.Timeout"/>). <see cref="RaftKvException.Outcome"/> reports
    /// whether the writes were applied. A commit with an unknown outcome is not retried.
    /// </exception>
    /// <exception cref="InvalidRequestException">
    /// The function reads or writes more keys than a transaction allows (by default 128, and about 4,000 in ranges).
    /// </exception>
    public static ValueTask<T> TransactAsync<T>(
        this IKeyValueStore store, Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        return CoordinationServices.GetOrCreateFor(store).TransactionRunner.RunAsync(function, cancellationToken).ToApplication();
    }

    /// <inheritdoc cref="TransactAsync{T}(IKeyValueStore, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public static async ValueTask TransactAsync(
        this IKeyValueStore store, Func<OptimisticTransaction, Task> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        await store.TransactAsync(WithResult(function), cancellationToken).InPlace();
    }

    /// <summary>Runs a function as an optimistic transaction that commits only while a lock, a leadership or another hold is valid.</summary>
    /// <param name="hold">The hold. The transaction uses its store.</param>
    /// <param name="function">Reads and writes through the transaction. It must have no other side effects, because it may run again.</param>
    /// <param name="cancellationToken">Cancels the call. A commit that is in flight may still be applied.</param>
    /// <returns>What the function returned in the attempt that committed.</returns>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, the hold was released or lost, and nothing was written. Other failures are those of the store's
    /// optimistic transactions.
    /// </exception>
    public static ValueTask<T> TransactAsync<T>(
        this Hold hold, Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(hold);
        ArgumentNullException.ThrowIfNull(function);
        return ValueOnlyAsync(TransactUnderHoldAsync(hold, function, cancellationToken));
    }

    /// <inheritdoc cref="TransactAsync{T}(Hold, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public static async ValueTask TransactAsync(
        this Hold hold, Func<OptimisticTransaction, Task> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        await hold.TransactAsync(WithResult(function), cancellationToken).InPlace();
    }

    /// <summary>Updates one JSON value in an optimistic transaction. The key keeps its lease, and members that the type does not know.</summary>
    /// <param name="store">The store.</param>
    /// <param name="key">The key.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <param name="update">
    /// Computes the new value from the current one, which is the type's default if the key does not exist. Return null to delete the key.
    /// It must have no side effects, because it may run again, and may be given the result of a concurrent update that then fails to commit.
    /// </param>
    /// <param name="cancellationToken">Cancels the call. A commit that is in flight may still be applied.</param>
    /// <returns>The new value.</returns>
    /// <remarks>Concurrent updates of a key from one process share a flush. Each update still has its own revision and outcome.</remarks>
    /// <exception cref="JsonException">The current value cannot be deserialized, or its unknown members cannot be kept. It is unchanged.</exception>
    /// <exception cref="ArgumentException">The value would not be read back whole. The message names the member and the fix.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the value was written.</exception>
    public static ValueTask<T?> UpdateAsync<T>(
        this IKeyValueStore store, string key, JsonTypeInfo<T> type, Func<T?, T?> update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        return ValueOnlyAsync(RunUpdateAsync(CoordinationServices.GetOrCreateFor(store).UpdatePipeline, key, type, update, cancellationToken));
    }

    /// <summary>Runs an optimistic transaction, and also returns the revision of its commit, for an ETag or to wait for a view.</summary>
    /// <inheritdoc cref="TransactAsync{T}(IKeyValueStore, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    /// <returns>What the function returned, and the revision.</returns>
    /// <remarks>If the commit's response is lost, its revision is unknown, and the call throws with <see cref="WriteOutcome.Applied"/>.</remarks>
    public static ValueTask<CommitResult<T>> TransactWithRevisionAsync<T>(
        this IKeyValueStore store, Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        return WithRevisionAsync(RunAsync(CoordinationServices.GetOrCreateFor(store).TransactionRunner));

        [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
        async ValueTask<(T, long?)> RunAsync(OptimisticTransactionRunner runner)
        {
            OptimisticTransaction? lastAttempt = null;
            T value = await runner.RunAsync(attempt => function(lastAttempt = attempt), cancellationToken).InPlace();
            return (value, lastAttempt!.Revision);
        }
    }

    /// <inheritdoc cref="TransactWithRevisionAsync{T}(IKeyValueStore, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    /// <returns>The <see cref="CommitResult{T}.Revision"/>.</returns>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<long> TransactWithRevisionAsync(
        this IKeyValueStore store, Func<OptimisticTransaction, Task> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        return (await store.TransactWithRevisionAsync(WithResult(function), cancellationToken).InPlace()).Revision;
    }

    /// <summary>Runs an optimistic transaction while a hold is valid, and also returns the revision of its commit.</summary>
    /// <inheritdoc cref="TransactAsync{T}(Hold, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    /// <returns>What the function returned, and the revision.</returns>
    /// <remarks>If the commit's response is lost, its revision is unknown, and the call throws with <see cref="WriteOutcome.Applied"/>.</remarks>
    public static ValueTask<CommitResult<T>> TransactWithRevisionAsync<T>(
        this Hold hold, Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(hold);
        ArgumentNullException.ThrowIfNull(function);
        return WithRevisionAsync(TransactUnderHoldAsync(hold, function, cancellationToken));
    }

    /// <inheritdoc cref="TransactWithRevisionAsync{T}(Hold, Func{OptimisticTransaction, Task{T}}, CancellationToken)"/>
    /// <returns>The <see cref="CommitResult{T}.Revision"/>.</returns>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<long> TransactWithRevisionAsync(
        this Hold hold, Func<OptimisticTransaction, Task> function, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(function);
        return (await hold.TransactWithRevisionAsync(WithResult(function), cancellationToken).InPlace()).Revision;
    }

    /// <summary>Updates one JSON value like <see cref="UpdateAsync"/>, and also returns the revision of the update.</summary>
    /// <inheritdoc cref="UpdateAsync"/>
    /// <returns>The new value, and the revision.</returns>
    /// <remarks>If the commit's response is lost, its revision is unknown, and the call throws with <see cref="WriteOutcome.Applied"/>.</remarks>
    public static ValueTask<CommitResult<T?>> UpdateWithRevisionAsync<T>(
        this IKeyValueStore store, string key, JsonTypeInfo<T> type, Func<T?, T?> update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        return WithRevisionAsync(RunUpdateAsync(CoordinationServices.GetOrCreateFor(store).UpdatePipeline, key, type, update, cancellationToken));
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private static async ValueTask<(T Value, long? Revision)> TransactUnderHoldAsync<T>(
        Hold hold, Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken)
    {
        TransactionResult? result = null;
        T value = await CoordinationServices.GetOrCreateFor(hold.WaitEntry.Store).TransactionRunner
            .RunAsync(function, TryCommitAsync, cancellationToken).InPlace();
        return (value, result?.Revision);

        async Task<bool> TryCommitAsync(Transaction commit)
        {
            result = await CommitExtensions.NullIfResponseLostAsync(hold.TransactAsync(commit, cancellationToken)).InPlace();
            return result is null or { Succeeded: true };
        }
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private static async ValueTask<(T? Value, long? Revision)> RunUpdateAsync<T>(
        UpdatePipeline pipeline, string key, JsonTypeInfo<T> type, Func<T?, T?> update, CancellationToken cancellationToken)
    {
        T? value = default;
        long? revision = await pipeline.RunAsync(key, ComputeNewValue, cancellationToken).InPlace();
        return (value, revision);

        byte[]? ComputeNewValue(KeyValue? pair)
        {
            bool mayHaveUnknownMembers = false;
            value = update(pair is null ? default : JsonValueDeserializer.Deserialize(pair, type, out mayHaveUnknownMembers));
            return value is null ? null : JsonValueSerializer.SerializeUpdate(pair, mayHaveUnknownMembers, value, type);
        }
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    private static async ValueTask<T> ValueOnlyAsync<T>(ValueTask<(T Value, long? Revision)> commit) => (await commit.InPlace()).Value;

    // Reading a key afterwards is no substitute for a lost revision, because it may return another writer's.
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    private static async ValueTask<CommitResult<T>> WithRevisionAsync<T>(ValueTask<(T Value, long? Revision)> commit)
    {
        (T value, long? revision) = await commit.InPlace();
        return new(value, revision ?? throw new RaftKvException(
            "The transaction was committed, but the response with its revision was lost. Do not repeat it.", WriteOutcome.Applied)
        {
            Error = RaftKvError.AnswerTooLarge,
        });
    }

    private static Func<OptimisticTransaction, Task<bool>> WithResult(Func<OptimisticTransaction, Task> function) => async transaction =>
    {
        await function(transaction).InPlace();
        return true;
    };
}
