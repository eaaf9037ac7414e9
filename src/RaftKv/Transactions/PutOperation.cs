namespace RaftKv.Transactions;

/// <summary>Stores a value under a key.</summary>
public sealed class PutOperation : Operation
{
    internal PutOperation(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions options) => ResetForReuse(key, value, options);

    // Mutates the operation for reuse. Call it only on an instance that is not shared.
    internal void ResetForReuse(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions options)
    {
        Key = key;
        Value = value;
        ReturnPrevious = options.ReturnPrevious;
        Lease = options.Lease;
        TimeToLive = options.TimeToLive;
        KeepsValue = options.KeepsValue;
        KeepsLease = options.KeepsLease;
    }

    /// <summary>Returns a put of another key, with the same value and options.</summary>
    internal PutOperation WithKey(ReadOnlyMemory<byte> key) => new(key, Value, PutOptions.Default)
    {
        ReturnPrevious = ReturnPrevious,
        Lease = Lease,
        TimeToLive = TimeToLive,
        KeepsValue = KeepsValue,
        KeepsLease = KeepsLease,
    };

    /// <summary>The key.</summary>
    public ReadOnlyMemory<byte> Key { get; private set; }

    /// <summary>The value; may be empty.</summary>
    public ReadOnlyMemory<byte> Value { get; private set; }

    /// <summary>Whether the pair that the put replaces is returned.</summary>
    public bool ReturnPrevious { get; internal set; }

    /// <summary>The ID of the lease to attach the key to, or 0 for none.</summary>
    public long Lease { get; internal set; }

    /// <summary>How long the key exists, or null if the put sets no time.</summary>
    public TimeSpan? TimeToLive { get; private set; }

    /// <summary>Whether the key, which must exist, keeps its value.</summary>
    public bool KeepsValue { get; internal set; }

    /// <summary>Whether the key, which must exist, keeps its lease.</summary>
    public bool KeepsLease { get; internal set; }

    /// <summary>A second put that is committed with this one if the transaction has room. Only a put without options can have one.</summary>
    internal Operation? OptionalPut { get; init; }

    /// <summary>Whether the put only replaces a key as part of a deletion, and so frees space.</summary>
    internal bool IsPartOfDeletion { get; init; }

    internal bool HasNoLeaseOrKeepOptions => Lease == 0 && !KeepsValue && !KeepsLease;
}
