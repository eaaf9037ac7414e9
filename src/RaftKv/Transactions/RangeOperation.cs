namespace RaftKv.Transactions;

/// <summary>Reads a range.</summary>
public sealed class RangeOperation : Operation
{
    internal RangeOperation(KeyRange keys, RangeOptions options)
    {
        ArgumentNullException.ThrowIfNull(keys);
        Keys = keys;
        Options = options;
    }

    /// <summary>The keys.</summary>
    public KeyRange Keys { get; }

    /// <summary>The maximum number of keys to return, or 0 for no limit.</summary>
    public int Limit => Options.Limit;

    /// <summary>The revision to read at. 0 means the latest state, including this transaction's earlier writes.</summary>
    public long Revision => Options.Revision;

    /// <summary>Whether values are left out.</summary>
    public bool KeysOnly => Options.KeysOnly;

    /// <summary>All options of the read. <see cref="ReadOptions.Serializable"/> is ignored.</summary>
    public RangeOptions Options { get; }
}
