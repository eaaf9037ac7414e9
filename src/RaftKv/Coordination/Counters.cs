using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Atomic counters. A counter is stored as decimal text under its name. If that key expires, an addition keeps its expiry.</summary>
/// <remarks>Concurrent additions from one process are combined into one write. Behind a decorator, they need the same execution context.</remarks>
public sealed class Counters
{
    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    private readonly IKeyValueStore _store;
    private readonly TimeProvider _timeProvider;
    private readonly ContentionBackoff _backoff;
    private readonly LocalKeyLockTable _keyLocks;
    private readonly Lock _lock = new();

    // For each counter with a write in flight, the additions for the next write, or null if there are none.
    private readonly Dictionary<(string Name, object SharingScope), AdditionBatch?> _pendingBatches = [];

    internal Counters(IKeyValueStore store, TimeProvider timeProvider, LocalKeyLockTable keyLocks, ContentionBackoff backoff) =>
        (_store, _timeProvider, _keyLocks, _backoff) = (store, timeProvider, keyLocks, backoff);

    /// <summary>Atomically adds to a counter. A new counter starts at 0.</summary>
    /// <param name="name">The counter's name, which is its key.</param>
    /// <param name="amount">The amount to add. It may be negative.</param>
    /// <param name="cancellationToken">Cancels the wait. The amount may still be added.</param>
    /// <returns>The counter's value after this addition. Callers that each add 1 receive unique values.</returns>
    /// <exception cref="OverflowException">The result would overflow. Nothing was added.</exception>
    /// <exception cref="FormatException">The key holds a value that is not a number. The value is unchanged.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the amount was added.</exception>
    public ValueTask<long> AddAsync(string name, long amount = 1, CancellationToken cancellationToken = default) =>
        AddToBatchAsync(name, amount, timeToLive: null, cancellationToken);

    /// <summary>Atomically adds to a counter. If this addition creates the counter, it starts at 0 and gets a time to live.</summary>
    /// <inheritdoc cref="AddAsync(string, long, CancellationToken)"/>
    /// <param name="name">The counter's name, which is its key.</param>
    /// <param name="amount">The amount to add. It may be negative.</param>
    /// <param name="timeToLive">
    /// How long a new counter exists at least. It can expire a few seconds late, so put a time window into the name instead of timing it by the
    /// expiry. An existing counter keeps its expiry, or stays permanent.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. The amount may still be added.</param>
    /// <exception cref="InvalidRequestException">The time to live is not positive, or too long.</exception>
    [OverloadResolutionPriority(-1)]
    public ValueTask<long> AddAsync(string name, long amount, TimeSpan timeToLive, CancellationToken cancellationToken = default) =>
        AddToBatchAsync(name, amount, timeToLive, cancellationToken);

    /// <summary>Reads a counter. Returns 0 if the counter does not exist.</summary>
    /// <exception cref="FormatException">The key holds a value that is not a number.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return ParseValue(await _store.GetAsync(KeyRange.EncodeKey(name), cancellationToken: cancellationToken).InPlace());
    }

    private static long ParseValue(KeyValue? pair) => pair is null ? 0
        : long.TryParse(pair.LenientValueText, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) ? number
        : throw new FormatException($"The value of the key '{pair.KeyText}' is not a number, so it cannot be a counter.");

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    private async ValueTask<long> AddToBatchAsync(string name, long amount, TimeSpan? timeToLive, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        StoreRequestValidator.CheckTimeToLive(timeToLive, leaseId: 0, keepsLease: false);
        cancellationToken.ThrowIfCancellationRequested();
        (string, object) counter = (name, StoreContext.Of(_store).SharingScope);
        AdditionBatch batch;
        int index;
        bool shouldStartWriteLoop;
        lock (_lock)
        {
            shouldStartWriteLoop = !_pendingBatches.TryGetValue(counter, out AdditionBatch? pendingBatch);
            _pendingBatches[counter] = batch = pendingBatch ?? new AdditionBatch(timeToLive);
            index = batch.Amounts.Count;
            batch.Amounts.Add(amount);
        }
        if (shouldStartWriteLoop)
            _ = WritePendingBatchesAsync(counter);
        return (await batch.Completion.Task.OrCanceled(cancellationToken).InPlace())[index]
            ?? throw new OverflowException($"Adding {amount} to the counter '{name}' would overflow it. Nothing was added.");
    }

    // One loop runs per counter, until no additions are pending.
    private async Task WritePendingBatchesAsync((string Name, object SharingScope) counter)
    {
        while (true)
        {
            AdditionBatch batch;
            lock (_lock)
            {
                if (_pendingBatches[counter] is not { } pendingBatch)
                {
                    _pendingBatches.Remove(counter);
                    return;
                }
                (batch, _pendingBatches[counter]) = (pendingBatch, null);
            }
            try
            {
                long?[] values = await CommitBatchAsync(counter.Name, batch, counter.SharingScope == _store).InPlace();
                InlineCompletionRunner.RunAsLibraryThread(_store, (batch.Completion, values), static done => done.Completion.SetResult(done.values));
            }
            catch (Exception error)
            {
                InlineCompletionRunner.RunAsLibraryThread(_store, error, batch.Completion.SetException);
            }
            // Further batches belong to other callers.
            StoreContext.EnterSharingScope(_store);
        }
    }

    // Behind a decorator, several loops can write one counter. After a conflict they take turns, because each round would have only one winner.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<long?[]> CommitBatchAsync(string name, AdditionBatch batch, bool isOnlyLoop)
    {
        if (await CommitAdditionsAsync(name, batch, retriesConflicts: isOnlyLoop).InPlace() is { } values)
            return values;
        using IDisposable reservation = await _keyLocks.LockKeysAsync([name], CancellationToken.None).InPlace();
        return (await CommitAdditionsAsync(name, batch, retriesConflicts: true).InPlace())!;
    }

    // Returns the value after each addition. An addition that would overflow is skipped and gets null, so that it fails no other caller.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<long?[]?> CommitAdditionsAsync(string name, AdditionBatch batch, bool retriesConflicts)
    {
        KeyRange key = KeyRange.Single(name);
        List<long> amounts = batch.Amounts;
        await _backoff.YieldToOtherWritersAsync(name, CancellationToken.None).InPlace();
        long startTimestamp = _timeProvider.GetTimestamp();
        KeyValue? currentPair = await _store.GetAsync(key.Start, LocalReadOptions).InPlace();
        while (true)
        {
            long value = ParseValue(currentPair);
            long?[] valuesAfterEachAddition = new long?[amounts.Count];
            for (int i = 0; i < valuesAfterEachAddition.Length; i++)
            {
                if ((Int128)value + amounts[i] is var sum && sum >= long.MinValue && sum <= long.MaxValue)
                    valuesAfterEachAddition[i] = value = (long)sum;
            }
            byte[] encodedValue = Encoding.UTF8.GetBytes(value.ToString(CultureInfo.InvariantCulture));
            PutOptions? putOptions = currentPair is null ? new() { TimeToLive = batch.TimeToLive } : PutOptions.KeepingLease(currentPair.Lease);
            Operation[] putOperations = valuesAfterEachAddition.All(static result => result is null)
                ? []
                : [Operation.Put(key.Start, encodedValue, putOptions)];
            TransactionResult? commitResult = await _store.TryCommitAsync(
                new Transaction([Compare.ModRevision(key).Equal(currentPair?.ModRevision ?? 0)], putOperations, [Operation.Range(key)])).InPlace();
            _backoff.RecordAttempt(name, currentPair, startTimestamp, writeCount: commitResult is { Succeeded: false } ? 0 : 1);
            if (commitResult is null or { Succeeded: true })
                return valuesAfterEachAddition;
            if (!retriesConflicts)
                return null;
            startTimestamp = _timeProvider.GetTimestamp();
            currentPair = ((RangeResult)commitResult.Results[0]).Items is [var pair] ? pair : null;
        }
    }

    private sealed class AdditionBatch(TimeSpan? timeToLive)
    {
        /// <summary>The time to live of the first addition, which is the one that creates a missing counter.</summary>
        public TimeSpan? TimeToLive => timeToLive;

        public List<long> Amounts { get; } = [];

        /// <summary>The result of each addition. Continuations run inline.</summary>
        public TaskCompletionSource<long?[]> Completion { get; } = new();
    }
}
