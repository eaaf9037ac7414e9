using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>
/// One attempt of an optimistic transaction. Reads see the store at one revision, plus the transaction's own writes. Writes are buffered until your
/// function returns. They are then committed atomically, provided that no key that was read has changed.
/// </summary>
public sealed class OptimisticTransaction
{
    private readonly IKeyValueStore _store;
    private readonly CancellationToken _cancellationToken;
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, KeyValue?> _reads = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, (byte[]? Value, PutOptions? Options)> _writes = new(StringComparer.Ordinal);

    // Keys that were read after this attempt had written them.
    private readonly HashSet<string> _readBack = [];

    // What the conflict of the attempt before has told, at the revision of this one.
    private readonly Dictionary<string, KeyValue?> _known = [];
    private Task<long>? _revision;
    private bool _isOver;

    internal OptimisticTransaction(IKeyValueStore store, CancellationToken cancellationToken) =>
        (_store, _cancellationToken) = (store, cancellationToken);

    /// <summary>Whether the revision of its reads was compacted meanwhile, so that it cannot go on.</summary>
    internal bool IsCompacted { get; private set; }

    internal bool IsReadOnly => _writes.Count == 0;

    internal string[] Keys => [.. _reads.Keys.Union(_writes.Keys)];

    /// <summary>Reads a value as text. Returns null if the key does not exist.</summary>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<string?> GetAsync(string key) => (await ReadAsync(key).InPlace())?.ValueText;

    /// <summary>Reads a value as JSON. Returns the type's default if the key does not exist.</summary>
    /// <param name="key">The key.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <exception cref="JsonException">The value cannot be deserialized. The message includes the key.</exception>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<T?> GetAsync<T>(string key, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        // Not in place: converters are the caller's code.
        return await ReadAsync(key).ConfigureAwait(false) is { } pair ? JsonValues.Read(pair, type) : default;
    }

    /// <summary>Stores a value as text, when the transaction commits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="options">Options for the put. Default null: a key that this transaction has read keeps its lease or time to live.</param>
    public void Put(string key, string value, PutOptions? options = null) => Write(key, KeyRange.Bytes(value), options);

    /// <summary>Serializes a value to JSON now, and stores it when the transaction commits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <param name="options">Options for the put. Default null: a key that this transaction has read keeps its lease or time to live.</param>
    [OverloadResolutionPriority(-1)]
    public void Put<T>(string key, T value, JsonTypeInfo<T> type, PutOptions? options = null) =>
        Write(key, JsonSerializer.SerializeToUtf8Bytes(value, type), options);

    /// <summary>Deletes a key, when the transaction commits.</summary>
    public void Delete(string key) => Write(key, null, null);

    /// <summary>The pair as this attempt sees it. One that it wrote itself has no revisions yet.</summary>
    internal async ValueTask<KeyValue?> ReadAsync(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        TaskCompletionSource<long>? first = null;
        Task<long> revision;
        lock (_lock)
        {
            RequireOpen();
            if (_writes.TryGetValue(key, out (byte[]? Value, PutOptions? Options) written))
            {
                _readBack.Add(key);
                return written.Value is null
                    ? null
                    : new KeyValue { Key = KeyRange.Bytes(key), Value = written.Value, CreateRevision = 0, ModRevision = 0, Version = 0 };
            }
            if (_reads.TryGetValue(key, out KeyValue? known) || _known.TryGetValue(key, out known))
                return _reads[key] = known;
            // The first read decides the revision; others that are under way beside it wait for that.
            if (_revision is null)
                _revision = (first = new TaskCompletionSource<long>()).Task;
            revision = _revision;
        }
        KeyValue? pair = first is null ? await ReadAtAsync(key, revision).InPlace() : await ReadFirstAsync(key, first).InPlace();
        lock (_lock)
        {
            RequireOpen();
            return _reads[key] = pair;
        }
    }

    /// <summary>The function has returned.</summary>
    internal void End()
    {
        lock (_lock)
            _isOver = true;
    }

    /// <summary>Writes, unless something that was read has changed.</summary>
    /// <returns>Null if it did. Else an attempt that has those keys as they were at the conflict.</returns>
    internal async ValueTask<OptimisticTransaction?> CommitAsync()
    {
        Transaction commit = Transaction.When([.. _reads.Select(read => Compare.ModRevision(read.Key).Equal(read.Value?.ModRevision ?? 0))])
            .Then([.. _writes.Select(write => write.Value is (byte[] value, var options)
                ? Operation.Put(KeyRange.Bytes(write.Key), value, options)
                : Operation.Delete(write.Key))])
            .Else([.. _reads.Keys.Select(Operation.Get)]);
        if (await _store.TryCommitAsync(commit, _cancellationToken).InPlace() is not { Succeeded: false } result)
            return null;
        OptimisticTransaction next = new(_store, _cancellationToken) { _revision = Task.FromResult(result.Revision) };
        foreach ((string key, OperationResult found) in _reads.Keys.Zip(result.Results))
            next._known[key] = Single((RangeResult)found);
        return next;
    }

    private async ValueTask<KeyValue?> ReadFirstAsync(string key, TaskCompletionSource<long> revision)
    {
        try
        {
            RangeResult found = await _store.RangeAsync(KeyRange.Single(key), cancellationToken: _cancellationToken).InPlace();
            revision.SetResult(found.Revision);
            return Single(found);
        }
        catch (Exception failed)
        {
            revision.SetException(failed);
            _ = revision.Task.Exception;
            throw;
        }
    }

    private async ValueTask<KeyValue?> ReadAtAsync(string key, Task<long> revision)
    {
        // A client's next request may go to a member that is not as far yet.
        ReadOptions then = new() { Revision = await revision.InPlace(), Serializable = _store is KeyValueStore };
        try
        {
            return await _store.GetAsync(KeyRange.Bytes(key), then, _cancellationToken).InPlace();
        }
        catch (CompactedException)
        {
            IsCompacted = true;
            throw;
        }
    }

    internal void Write(string key, byte[]? value, PutOptions? options)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (options is { KeepsValue: true })
            throw new InvalidRequestException(RequestError.Contradiction,
                "KeepsValue is not supported in an optimistic transaction. Pass the value instead.");
        lock (_lock)
        {
            RequireOpen();
            _writes[key] = (value, options ?? (value is null ? null : KeptOptions(key)));
        }
    }

    private PutOptions? KeptOptions(string key)
    {
        if (!_reads.TryGetValue(key, out KeyValue? read) && !_readBack.Contains(key))
            return null;
        return _writes.TryGetValue(key, out (byte[]? Value, PutOptions? Options) written) ? written.Options : PutOptions.KeepingLease(read?.Lease);
    }

    private void RequireOpen()
    {
        if (_isOver)
            throw new InvalidOperationException(
                "The transaction was used after its function returned. Await every read inside the function, and do not store the transaction.");
    }

    private static KeyValue? Single(RangeResult found) => found.Items is [var pair] ? pair : null;
}
