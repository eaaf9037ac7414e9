using System.ComponentModel;

namespace RaftKv;

/// <summary>What a put keeps, on which lease the key hangs, and what is returned besides the revision.</summary>
public sealed class PutOptions
{
    internal static PutOptions Default { get; } = new();

    /// <summary>Whether the pair that the put replaced is returned.</summary>
    /// <value>Default false, which spares reading and carrying the old value.</value>
    public bool ReturnPrevious { get; init; }

    /// <summary>The lease with which the key ends; it hangs on no other one any more.</summary>
    /// <value>The id of a lease that lives (<see cref="IKeyValueStore.Leases"/>), else the put is refused; default 0: the key hangs on none.</value>
    public long Lease { get; init; }

    /// <summary>Whether the key keeps its value, and the put only changes its lease.</summary>
    /// <value>Default false. When true the value that is given must be empty, and the key must exist.</value>
    public bool KeepsValue { get; init; }

    /// <summary>Whether the key keeps the lease that it hangs on.</summary>
    /// <value>Default false. When true <see cref="Lease"/> must be 0, and the key must exist.</value>
    public bool KeepsLease { get; init; }

    /// <summary>
    /// Set by the distributed cache: the key prefix of its entries. The store or client then drops replaced and removed entries from the history.
    /// A decorator only has to pass these options on.
    /// </summary>
    /// <value>Default empty. It is ignored in a transaction.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ReadOnlyMemory<byte> CachePrefix { get; init; }
}
