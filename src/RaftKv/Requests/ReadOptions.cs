namespace RaftKv;

/// <summary>The consistency and the revision of a read.</summary>
public class ReadOptions
{
    internal static ReadOptions Default { get; } = new();

    /// <summary>
    /// Whether to read the member's local copy without contacting the leader. This works without a quorum, but may return stale data.
    /// </summary>
    /// <value>Default false: the read is linearizable. That costs one round trip to a quorum, which concurrent reads share.</value>
    public bool Serializable { get; init; }

    /// <summary>The store revision to read at.</summary>
    /// <value>Default 0, for the latest revision. A compacted or future revision causes an exception.</value>
    public long Revision { get; init; }
}
