using RaftKv.Records;

namespace RaftKv.Etcd;

/// <summary>
/// A record in the form in which it is used, read from this member's own state. Every request asks for some, so it is read again only
/// when records have changed.
/// </summary>
/// <param name="records">The store's records.</param>
/// <param name="name">The record's name.</param>
/// <param name="read">Makes a value of its bytes; of none when there is no such record.</param>
internal sealed class CachedRecord<T>(StoreRecords records, string name, Func<ReadOnlyMemory<byte>, T> read)
    where T : class
{
    private Entry? _current;

    /// <summary>Whether a store that is yet to be opened fails the reading, where "no such record" would let everybody in.</summary>
    public bool NeedsOpenStore { get; init; }

    /// <summary>The value.</summary>
    public T Value => Get().Value;

    /// <summary>The value; null when there is no such record.</summary>
    public T? Current => Get() is { Version: > 0 } entry ? entry.Value : null;

    /// <summary>Changes the record, until nobody else has changed it in between.</summary>
    /// <param name="change">
    /// Makes the new bytes of the present ones, null to leave them; or throws what speaks against it. It may run more than once.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task ChangeAsync(Func<ReadOnlyMemory<byte>, byte[]?> change, CancellationToken cancellationToken)
    {
        while (true)
        {
            StoreRecord? record = await records.GetAsync(name, false, cancellationToken).ConfigureAwait(false);
            if (change(record?.Value ?? default) is not { } changed)
                return;
            RecordChange written = new() { Name = name, Value = changed, Version = record?.Version ?? 0 };
            if (await records.ChangeAsync([written], cancellationToken).ConfigureAwait(false) is not null)
                return;
        }
    }

    private Entry Get()
    {
        Entry? current = Volatile.Read(ref _current);
        long generation = records.Generation;
        if (current?.Generation == generation)
            return current;
        StoreRecord? record;
        try
        {
            // Answered from what is here, so without waiting.
            record = records.GetAsync(name, serializable: true).AsTask().GetAwaiter().GetResult();
        }
        catch (Exception e) when (e is ObjectDisposedException
            or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed }
            || (e is RaftKvException { Error: RaftKvError.NotOpen } && !NeedsOpenStore))
        {
            // The store has ended or is yet to be opened, and whoever wants something of it is told so; until then what was known counts.
            return current ?? new Entry(read(default), 0, generation);
        }
        long version = record?.Version ?? 0;
        current = new Entry(current?.Version == version ? current.Value : read(record?.Value ?? default), version, generation);
        Volatile.Write(ref _current, current);
        return current;
    }

    private sealed record Entry(T Value, long Version, long Generation);
}
