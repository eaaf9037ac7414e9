using RaftKv.Watch;

namespace RaftKv;

/// <summary>How a feature uses a <see cref="RangeFollower"/>.</summary>
/// <param name="Clock">The clock for retries and checks.</param>
/// <param name="ShouldRetry">Reports a failure, and returns whether to try again. A compaction is no failure.</param>
internal sealed record FollowerOptions(TimeProvider Clock, Func<Exception, bool> ShouldRetry)
{
    /// <summary>Whether one request reads the range. That is cheap, so it is also read again after any failure.</summary>
    public bool IsSmall { get; init; }

    /// <summary>Whether to read one member's copy, which needs no quorum, until a compaction shows that the copy is too old.</summary>
    public bool AllowsStaleRead { get; init; }

    /// <inheritdoc cref="WatchOptions.IncludePrevious"/>
    public bool IncludePrevious { get; init; }

    /// <summary>If set, updates without changes report the store's revision.</summary>
    public ProgressDemand? ProgressDemand { get; init; }

    /// <summary>
    /// A periodic test of whether the store has changes that the watch has not delivered. If so, the range is read again. A watch reports no error
    /// while its member is cut off, or if the cluster has started over at a lower revision.
    /// </summary>
    public (TimeSpan Interval, Func<CancellationToken, Task<bool>> IsBehindAsync)? Check { get; init; }
}
