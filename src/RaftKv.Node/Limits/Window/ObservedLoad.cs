namespace RaftKv.Node.Limits;

/// <summary>What a writer knows about the load at one moment.</summary>
/// <param name="Now">The time, from any fixed origin.</param>
/// <param name="InFlightBytes">This writer's bytes in flight.</param>
/// <param name="ClusterBytes">What all writers have completed.</param>
internal readonly record struct ObservedLoad(TimeSpan Now, long InFlightBytes, long ClusterBytes)
{
    /// <inheritdoc cref="RaftNodeStatus.IsLeaderLinkCongested"/>
    public bool IsLinkCongested { get; init; }

    /// <summary>Whether some of the writes in flight have timed out after at least half of the timeout in flight, and still wait on a link.</summary>
    public bool HasTimedOutWrites { get; init; }
}
