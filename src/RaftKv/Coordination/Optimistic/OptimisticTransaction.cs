using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Storage;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>
/// One attempt of an optimistic transaction. Reads see the store at one revision, plus the transaction's own writes. Writes are buffered until your
/// function returns. They are then committed atomically, provided that no key or range that was read has changed.
/// </summary>
public sealed class OptimisticTransaction
{
    // A count reads up to this many keys at once, because a commit needs them. The keys of a larger range are read only for a commit.
    private const int CountedKeysMax = 128;

    private readonly IKeyValueStore _store;
    private readonly CancellationToken _cancellationToken;
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, KeyValue?> _reads = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, (byte[]? Value, PutOptions? Options)> _writes = new(StringComparer.Ordinal);
    private readonly RangeReadSet _rangeReads = new();

    // Keys that were read after this attempt had written them.
    private readonly HashSet<string> _keysReadAfterWrite = [];

    // The values that the previous attempt's failed commit returned. They are from this attempt's revision.
    private readonly Dictionary<string, KeyValue?> _valuesFromFailedCommit = [];

    // The results of the reads that were made before the function ran. They become conditions of the commit only if the function makes the same
    // reads.
    private readonly Dictionary<(string Range, bool KeysOnly), RangeResult> _prefetchedRanges = [];
    private readonly List<(KeyRange Keys, bool KeysOnly)> _readsFailedByCompaction = [];
    private Dictionary<string, Operation>? _preparedPuts;

    // The reads that have met no unknown member, so that a put with the same contract need not look for any.
    private HashSet<(KeyValue Pair, JsonTypeInfo Type)>? _fullyKnownReads;
    private Task<long>? _snapshotRevisionTask;
    private object? _featureState;
    private long? _commitRevision;
    private bool _hasFunctionReturned;

    internal OptimisticTransaction(IKeyValueStore store, CancellationToken cancellationToken) =>
        (_store, _cancellationToken) = (store, cancellationToken);

    /// <summary>Whether the snapshot's revision was compacted, so that this attempt cannot continue.</summary>
    internal bool HasCompactedReads => _readsFailedByCompaction.Count > 0;

    /// <summary>The reads that failed because the snapshot no longer had their values. Valid after <see cref="MarkFunctionReturned"/>.</summary>
    internal IReadOnlyList<(KeyRange Keys, bool KeysOnly)> ReadsFailedByCompaction => _readsFailedByCompaction;

    internal bool IsReadOnly => _writes.Count == 0;

    /// <summary>The revision of the commit, or of the snapshot if there are no writes. Null if the commit's response was lost.</summary>
    internal long? Revision => !IsReadOnly ? _commitRevision : SnapshotRevision ?? 0;

    /// <summary>The revision of the snapshot, or null if no read has returned yet.</summary>
    internal long? SnapshotRevision => _snapshotRevisionTask is not { } snapshot ? null : snapshot.IsCompletedSuccessfully ? snapshot.Result : null;

    /// <summary>What a feature shares between its prepared operations in this attempt, or null before the first one.</summary>
    internal object? FeatureState => Volatile.Read(ref _featureState);

    internal string[] AccessedKeysAndRanges => [.. _reads.Keys.Union(_writes.Keys).Union(_rangeReads.RangeDescriptions)];

    /// <summary>The keys that were both read and written, each with the pair that was read.</summary>
    internal IEnumerable<KeyValuePair<string, KeyValue?>> ReadAndWrittenKeys => _reads.Where(read => _writes.ContainsKey(read.Key));

    /// <summary>Reads a value as text. Returns null if the key does not exist.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8. Read it with <see cref="GetPairAsync"/>.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<string?> GetAsync(string key) =>
        await ReadAsync(key).InPlace() is { } pair ? Utf8Text.DecodeValue(pair.Value.Span, pair.Key.Span, nameof(GetPairAsync)) : null;

    /// <summary>Reads a value as JSON. Returns the type's default if the key does not exist.</summary>
    /// <param name="key">The key.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <exception cref="JsonException">The value cannot be deserialized. The message includes the key.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<T?> GetAsync<T>(string key, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        // Resume on the thread pool instead of using InPlace, because JSON converters are the caller's code.
        if (await ReadAsync(key).ConfigureAwait(false) is not { } pair)
            return default;
        T? value = JsonValueDeserializer.Deserialize(pair, type, out bool mayHaveUnknownMembers);
        if (!mayHaveUnknownMembers)
        {
            lock (_lock)
                (_fullyKnownReads ??= []).Add((pair, type));
        }
        return value;
    }

    /// <summary>Reads a key with its revisions, for example to check an ETag. Returns null if the key does not exist.</summary>
    /// <remarks>If this transaction has written the key, the result has the new value, and its revisions and version are 0.</remarks>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<KeyValue?> GetPairAsync(string key) => await ReadAsync(key).InPlace();

    /// <summary>Reads a range in key order. Any insert, change or deletion in the range before the commit makes the function run again.</summary>
    /// <param name="range">The keys.</param>
    /// <remarks>
    /// The result includes this transaction's writes, whose revisions and versions are 0. With the default limits, a transaction that writes can read
    /// about 4,000 keys in ranges.
    /// </remarks>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IReadOnlyList<KeyValue>> RangeAsync(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        RangeResult rangeResult = await ReadSnapshotAsync(range, keysOnly: false).InPlace();
        return MergeWithWrites(range, rangeResult, await _snapshotRevisionTask!.InPlace(), keysOnly: false);
    }

    /// <summary>Counts the keys in a range, without reading their values. Conflicts and limits are those of <see cref="RangeAsync"/>.</summary>
    /// <param name="range">The keys.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long> CountAsync(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        RangeResult rangeResult = await ReadSnapshotAsync(range, keysOnly: true, limit: IsReadOnly ? CountedKeysMax : 0).InPlace();
        long revision = await _snapshotRevisionTask!.InPlace();
        if (rangeResult.More)
        {
            lock (_lock)
            {
                ThrowIfFunctionReturned();
                if (IsReadOnly)
                {
                    _rangeReads.AddCount(range, revision, rangeResult.Count);
                    return rangeResult.Count;
                }
            }
            rangeResult = await ReadSnapshotAsync(range, keysOnly: true).InPlace();
        }
        return MergeWithWrites(range, rangeResult, revision, keysOnly: true).Count;
    }

    /// <summary>Stores a value as text, when the transaction commits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="options">Options for the put. Default null: a key that this transaction has read keeps its lease or time to live.</param>
    public void Put(string key, string value, PutOptions? options = null) => BufferWrite(key, KeyRange.ToUtf8(value), options);

    /// <summary>Copies a value's bytes now, and stores them when the transaction commits.</summary>
    /// <inheritdoc cref="Put(string, string, PutOptions?)"/>
    public void Put(string key, ReadOnlySpan<byte> value, PutOptions? options = null) => BufferWrite(key, value.ToArray(), options);

    /// <inheritdoc cref="Put(string, ReadOnlySpan{byte}, PutOptions?)"/>
    [OverloadResolutionPriority(-1)]
    public void Put(string key, ReadOnlyMemory<byte> value, PutOptions? options = null) => Put(key, value.Span, options);

    /// <summary>Serializes a value to JSON now, and stores it when the transaction commits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <param name="options">Options for the put. Default null: a key that this transaction has read keeps its lease or time to live.</param>
    /// <remarks>A key that this transaction has read, and not deleted since, keeps the members that the type does not know.</remarks>
    /// <exception cref="ArgumentException">The value would not be read back whole. The message names the member and the fix.</exception>
    /// <exception cref="JsonException">The unknown members of the value that was read cannot be kept.</exception>
    [OverloadResolutionPriority(-1)]
    public void Put<T>(string key, T value, JsonTypeInfo<T> type, PutOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(key);
        KeyValue? previous;
        bool isFullyKnown;
        lock (_lock)
        {
            if (WasRead(key, out previous) && _writes.TryGetValue(key, out (byte[]? Value, PutOptions? Options) pendingWrite))
                previous = pendingWrite.Value is null ? null : UncommittedPair(key, pendingWrite.Value);
            isFullyKnown = previous is null || _fullyKnownReads?.Contains((previous, type)) == true;
        }
        BufferWrite(key, JsonValueSerializer.SerializeUpdate(previous, !isFullyKnown, value, type), options);
    }

    /// <summary>Deletes a key, when the transaction commits.</summary>
    public void Delete(string key) => BufferWrite(key, null, null);

    /// <summary>Reads a pair as this attempt sees it. A pair that the attempt has written has no revisions yet.</summary>
    internal async ValueTask<KeyValue?> ReadAsync(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        lock (_lock)
        {
            ThrowIfFunctionReturned();
            if (_writes.TryGetValue(key, out (byte[]? Value, PutOptions? Options) pendingWrite))
            {
                _keysReadAfterWrite.Add(key);
                return pendingWrite.Value is null ? null : UncommittedPair(key, pendingWrite.Value);
            }
            if (_reads.TryGetValue(key, out KeyValue? cachedPair) || _valuesFromFailedCommit.TryGetValue(key, out cachedPair))
                return _reads[key] = cachedPair;
        }
        KeyValue? pair = SinglePairOrNull(await ReadSnapshotAsync(KeyRange.Single(key), keysOnly: false).InPlace());
        lock (_lock)
        {
            ThrowIfFunctionReturned();
            return _reads[key] = pair;
        }
    }

    /// <summary>Begins the snapshot with these reads in one request, unless it has begun already.</summary>
    internal async ValueTask PrefetchAsync(IReadOnlyList<(KeyRange Keys, bool KeysOnly)> reads)
    {
        if (reads.Count == 0 || _snapshotRevisionTask is not null)
            return;
        Operation[] rangeOperations = [.. reads.Select(static read => Operation.Range(read.Keys, new RangeOptions { KeysOnly = read.KeysOnly }))];
        TransactionResult prefetchResult = await _store.TransactAsync(Transaction.Always(rangeOperations), _cancellationToken).InPlace();
        _snapshotRevisionTask = Task.FromResult(prefetchResult.Revision);
        foreach (((KeyRange keys, bool keysOnly), OperationResult result) in reads.Zip(prefetchResult.Results))
            _prefetchedRanges[(RangeReadSet.IdOf(keys), keysOnly)] = (RangeResult)result;
    }

    /// <summary>Called when the function has returned. Later reads and writes throw.</summary>
    internal void MarkFunctionReturned()
    {
        lock (_lock)
            _hasFunctionReturned = true;
    }

    /// <summary>Commits the writes, unless something that was read has changed.</summary>
    /// <param name="tryCommit">Commits the transaction as part of another, and returns false after a conflict. Null to commit it alone.</param>
    /// <returns>Null after a commit. After a conflict, the next attempt, which may already know the keys' new values.</returns>
    internal async ValueTask<OptimisticTransaction?> CommitOrGetNextAttemptAsync(Func<Transaction, Task<bool>>? tryCommit)
    {
        foreach ((KeyRange range, long count) in _rangeReads.CountedRanges)
        {
            // The latest keys serve as well as the snapshot's, which may be compacted: if they are as many, a different key fails the commit.
            RangeResult latest = await _store.RangeAsync(range, new RangeOptions { KeysOnly = true }, _cancellationToken).InPlace();
            if (latest.Count != count)
                return new OptimisticTransaction(_store, _cancellationToken);
            _rangeReads.AddPairs(latest.Items, keysOnly: true);
        }
        Transaction commitTransaction = _rangeReads.AddRangeUnchangedConditions(Transaction.When(
            [.. _reads.Select(read => Compare.ModRevision(read.Key).Equal(read.Value?.ModRevision ?? 0))])
            .Then([.. _writes.Select(write => write.Value is (byte[] value, var options)
                ? _preparedPuts?.GetValueOrDefault(write.Key) ?? Operation.Put(KeyRange.EncodeKey(write.Key), value, options)
                : Operation.Delete(write.Key))]));
        try
        {
            if (tryCommit is not null)
                return await tryCommit(commitTransaction).InPlace() ? null : new OptimisticTransaction(_store, _cancellationToken);
            TransactionResult? result =
                await _store.TryCommitAsync(commitTransaction.Else([.. _reads.Keys.Select(Operation.Get)]), _cancellationToken).InPlace();
            if (result is not { Succeeded: false })
            {
                _commitRevision = result?.Revision;
                return null;
            }
            OptimisticTransaction nextAttempt = new(_store, _cancellationToken) { _snapshotRevisionTask = Task.FromResult(result.Revision) };
            foreach ((string key, OperationResult readResult) in _reads.Keys.Zip(result.Results))
                nextAttempt._valuesFromFailedCommit[key] = SinglePairOrNull((RangeResult)readResult);
            return nextAttempt;
        }
        catch (FutureRevisionException)
        {
            // This error signals a conflict: a key was deleted from a range that was read. See RangeReadSet.
            return new OptimisticTransaction(_store, _cancellationToken);
        }
        catch (InvalidRequestException tooLargeError) when (tooLargeError.Error == RequestError.TooManyOperations && _rangeReads.KeyCount > 0)
        {
            throw new InvalidRequestException(tooLargeError.Error,
                $"The transaction is too large to commit. It writes {_writes.Count} keys, and has read {_reads.Count} single keys and "
                + $"{_rangeReads.KeyCount} keys in ranges ({string.Join(", ", _rangeReads.RangeDescriptions.Take(3))}). "
                + $"Ranges can contain about 4,000 keys, and fewer with many other reads or writes. Read a smaller range, "
                + $"or keep the count in a key. {tooLargeError.Message}");
        }
    }

    private List<KeyValue> MergeWithWrites(KeyRange range, RangeResult rangeResult, long revision, bool keysOnly)
    {
        lock (_lock)
        {
            ThrowIfFunctionReturned();
            _rangeReads.Add(range, revision, rangeResult.Items, keysOnly);
            if (IsReadOnly)
                return [.. rangeResult.Items];
            List<KeyValue> pairs = [.. rangeResult.Items.Where(pair => !_writes.ContainsKey(pair.KeyText))];
            foreach ((string key, (byte[]? value, _)) in _writes.Where(write => range.Contains(KeyRange.ToUtf8(write.Key))))
            {
                if (!keysOnly)
                    _keysReadAfterWrite.Add(key);
                if (value is not null)
                    pairs.Add(UncommittedPair(key, value));
            }
            pairs.Sort(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
            return pairs;
        }
    }

    // The first read determines the snapshot's revision. Concurrent reads wait for it.
    private ValueTask<RangeResult> ReadSnapshotAsync(KeyRange keys, bool keysOnly, int limit = 0)
    {
        TaskCompletionSource<long>? pendingSnapshotRevision = null;
        lock (_lock)
        {
            ThrowIfFunctionReturned();
            if (_prefetchedRanges.Count > 0 && _prefetchedRanges.TryGetValue((RangeReadSet.IdOf(keys), keysOnly), out RangeResult? rangeResult))
                return new ValueTask<RangeResult>(rangeResult);
            _snapshotRevisionTask ??= (pendingSnapshotRevision = new TaskCompletionSource<long>()).Task;
        }
        return pendingSnapshotRevision is null
            ? ReadAtRevisionAsync(keys, keysOnly, limit, _snapshotRevisionTask)
            : ReadAndPinRevisionAsync(keys, keysOnly, limit, pendingSnapshotRevision);
    }

    private async ValueTask<RangeResult> ReadAndPinRevisionAsync(
        KeyRange keys, bool keysOnly, int limit, TaskCompletionSource<long> pendingSnapshotRevision)
    {
        try
        {
            RangeOptions options = new() { KeysOnly = keysOnly, Limit = limit };
            RangeResult rangeResult = await _store.RangeAsync(keys, options, _cancellationToken).InPlace();
            pendingSnapshotRevision.SetResult(rangeResult.Revision);
            return rangeResult;
        }
        catch (Exception error)
        {
            pendingSnapshotRevision.SetException(error);
            _ = pendingSnapshotRevision.Task.Exception;
            throw;
        }
    }

    private async ValueTask<RangeResult> ReadAtRevisionAsync(KeyRange keys, bool keysOnly, int limit, Task<long> revisionTask)
    {
        // Only an embedded store can read locally. A client's next request may reach a member that has not applied the revision yet.
        RangeOptions snapshotOptions = new()
        {
            Revision = await revisionTask.InPlace(),
            Serializable = StoreContext.Of(_store).IsEmbedded,
            KeysOnly = keysOnly,
            Limit = limit,
        };
        try
        {
            return await _store.RangeAsync(keys, snapshotOptions, _cancellationToken).InPlace();
        }
        catch (CompactedException)
        {
            lock (_lock)
            {
                if (!_hasFunctionReturned)
                    _readsFailedByCompaction.Add((keys, keysOnly));
            }
            throw;
        }
    }

    internal void BufferWrite(string key, byte[]? value, PutOptions? options)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (options is { KeepsValue: true })
        {
            throw new InvalidRequestException(RequestError.Contradiction,
                "KeepsValue is not supported in an optimistic transaction. Pass the value instead.");
        }
        lock (_lock)
        {
            ThrowIfFunctionReturned();
            _preparedPuts?.Remove(key);
            _writes[key] = (value, options ?? (value is null ? null : InheritedOptions(key)));
        }
    }

    private bool WasRead(string key, out KeyValue? observedPair) =>
        _reads.TryGetValue(key, out observedPair) || (observedPair = _rangeReads.FindPairReadWithValue(key)) is not null
        || _keysReadAfterWrite.Contains(key);

    private PutOptions? InheritedOptions(string key)
    {
        if (!WasRead(key, out KeyValue? observedPair))
            return null;
        return _writes.TryGetValue(key, out (byte[]? Value, PutOptions? Options) pendingWrite)
            ? pendingWrite.Options
            : PutOptions.KeepingLease(observedPair?.Lease);
    }

    /// <summary>Buffers an operation that is committed as it is, in the place of a put of the key. A later write of the key replaces it.</summary>
    internal void BufferPrepared(string key, Operation operation)
    {
        lock (_lock)
        {
            BufferWrite(key, (operation as PutOperation)?.Value.ToArray() ?? [], options: null);
            (_preparedPuts ??= [])[key] = operation;
        }
    }

    /// <summary>Sets <see cref="FeatureState"/> unless it is set, and returns it.</summary>
    internal T KeepFirstFeatureState<T>(T state)
        where T : class => (T?)Interlocked.CompareExchange(ref _featureState, state, null) ?? state;

    /// <summary>Returns the marks of the operations that were prepared so far.</summary>
    internal TMark[] GetPreparedMarks<TMark>()
    {
        lock (_lock)
            return [.. (_preparedPuts ?? []).Select(static prepared => prepared.Value.Mark).OfType<TMark>()];
    }

    internal Operation? FindPrepared(string key)
    {
        lock (_lock)
            return _preparedPuts?.GetValueOrDefault(key);
    }

    private void ThrowIfFunctionReturned()
    {
        if (_hasFunctionReturned)
        {
            throw new InvalidOperationException(
                "The transaction was used after its function returned. Await every read inside the function, and do not store the transaction.");
        }
    }

    private static KeyValue UncommittedPair(string key, byte[] value) =>
        new() { Key = KeyRange.ToUtf8(key), Value = value, CreateRevision = 0, ModRevision = 0, Version = 0 };

    private static KeyValue? SinglePairOrNull(RangeResult rangeResult) => rangeResult.Items is [var pair] ? pair : null;
}
