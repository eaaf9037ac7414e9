namespace RaftKv;

/// <summary>Options for a put.</summary>
public sealed class PutOptions
{
    internal static PutOptions Default { get; } = new();

    /// <summary>
    /// Returns options that keep a key's lease. Use them only for a put that is conditional on the key being unchanged since it was read.
    /// </summary>
    /// <remarks>Passing the lease ID instead would require permissions for all other keys that share the lease.</remarks>
    internal static PutOptions? KeepingLease(long? lease) => lease is null or 0 ? null : new() { KeepsLease = true };

    /// <summary>Whether to return the key-value pair that the put replaces.</summary>
    /// <value>Default false, which avoids reading and sending the old value.</value>
    public bool ReturnPrevious { get; init; }

    /// <summary>The lease to attach the key to, replacing its current lease. The key is deleted when the lease expires or is revoked.</summary>
    /// <value>
    /// The ID of an existing lease (<see cref="IKeyValueStore.Leases"/>); otherwise the put fails. Default 0, which detaches the key from any lease.
    /// </value>
    public long Lease { get; init; }

    /// <summary>How long the key exists before the cluster deletes it. A later put of the key replaces this time.</summary>
    /// <value>
    /// Default null: the key does not expire. It must be positive, and you cannot combine it with <see cref="Lease"/> or <see cref="KeepsLease"/>.
    /// </value>
    /// <remarks>
    /// The key exists for at least this time after the start of the call. It may expire late by up to 1% of this time plus three seconds.
    /// Downtime of the cluster counts. It is attached to a lease that other keys share, so that lease cannot be revoked.
    /// </remarks>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>Whether to keep the key's current value, and change only its lease or time to live.</summary>
    /// <value>Default false. If true, you must pass an empty value, and the key must exist.</value>
    public bool KeepsValue { get; init; }

    /// <summary>Whether to keep the key attached to its current lease.</summary>
    /// <value>Default false. When true <see cref="Lease"/> must be 0, and the key must exist.</value>
    public bool KeepsLease { get; init; }

    /// <summary>
    /// Set by the distributed cache: the key prefix of its entries. The store or client then drops replaced and removed entries from the history.
    /// A decorator only has to pass these options on.
    /// </summary>
    /// <value>Default empty. It is ignored in a transaction.</value>
    public ReadOnlyMemory<byte> CachePrefix { get; init; }

    internal PutOptions WithCachePrefix(ReadOnlyMemory<byte> cachePrefix) => new()
    {
        ReturnPrevious = ReturnPrevious,
        Lease = Lease,
        TimeToLive = TimeToLive,
        KeepsValue = KeepsValue,
        KeepsLease = KeepsLease,
        CachePrefix = cachePrefix,
    };
}
