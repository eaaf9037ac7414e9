using RaftKv.Records;

namespace RaftKv.Etcd;

/// <summary>
/// Caches the parsed value of a record from this member's local state. Some records are needed by every request, so a record is read again only after
/// the store's records have changed.
/// </summary>
/// <param name="records">The store's records.</param>
/// <param name="name">The record's name.</param>
/// <param name="parse">Parses the record's bytes. It receives empty bytes if the record does not exist.</param>
internal sealed class ParsedStoreRecordCache<T>(StoreRecords records, string name, Func<ReadOnlyMemory<byte>, T> parse)
    where T : class
{
    private CachedValue? _cachedEntry;

    /// <summary>
    /// Whether a read throws while the store is not open yet, or is being restored or rebuilt. Otherwise it returns the last known value, or
    /// reports the record as missing. Set this if a missing record would give every client access.
    /// </summary>
    public bool ThrowsUntilStoreIsOpen { get; init; }

    /// <summary>The value.</summary>
    public T Value => GetEntry().Value;

    /// <summary>The value; null when there is no such record.</summary>
    public T? ValueOrNull => GetEntry() is { Version: > 0 } entry ? entry.Value : null;

    /// <summary>Updates the record with compare-and-swap, and retries on a conflict.</summary>
    /// <param name="change">
    /// Returns the new bytes for the current ones, or null to leave the record unchanged. It throws to reject the change, and may run more than once.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task UpdateAtomicallyAsync(Func<ReadOnlyMemory<byte>, byte[]?> change, CancellationToken cancellationToken)
    {
        while (true)
        {
            StoreRecord? record = await records.GetAsync(name, false, cancellationToken).ConfigureAwait(false);
            if (change(record?.Value ?? default) is not { } newValue)
                return;
            RecordChange recordChange = new() { Name = name, Value = newValue, Version = record?.Version ?? 0 };
            if (await records.ChangeAsync([recordChange], cancellationToken).ConfigureAwait(false) is not null)
                return;
        }
    }

    private CachedValue GetEntry()
    {
        CachedValue? cachedEntry = Volatile.Read(ref _cachedEntry);
        long generation = records.Generation;
        if (cachedEntry?.Generation == generation)
            return cachedEntry;
        StoreRecord? record;
        try
        {
            // A serializable read uses local state, so this does not block.
            record = records.GetAsync(name, serializable: true).AsTask().GetAwaiter().GetResult();
        }
        catch (Exception e) when (e is ObjectDisposedException
            or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed }
            || (e is RaftKvException { Error: RaftKvError.NotOpen or RaftKvError.Repairing } && !ThrowsUntilStoreIsOpen))
        {
            // The store has stopped or cannot be read yet. Return the last known value; the call fails later if it uses the store.
            return cachedEntry ?? new CachedValue(parse(default), 0, generation);
        }
        long version = record?.Version ?? 0;
        cachedEntry = new CachedValue(cachedEntry?.Version == version ? cachedEntry.Value : parse(record?.Value ?? default), version, generation);
        Volatile.Write(ref _cachedEntry, cachedEntry);
        return cachedEntry;
    }

    private sealed record CachedValue(T Value, long Version, long Generation);
}
