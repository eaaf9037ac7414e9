namespace RaftKv;

/// <summary>Options for a feed.</summary>
public sealed class FeedOptions
{
    internal static FeedOptions Default { get; } = new();

    /// <summary>Whether to omit the existing keys after a reset.</summary>
    /// <value>Default false, so that the events alone are enough to keep a copy of the keys.</value>
    public bool ChangesOnly { get; init; }

    /// <summary>The time between two <see cref="FeedEventKind.Progress"/> events. Keep it below the idle timeout of any proxy.</summary>
    /// <value>10 ms to 1 hour; default 5 s.</value>
    public TimeSpan ProgressInterval { get; init; } = TimeSpan.FromSeconds(5);

    internal void Validate()
    {
        if (ProgressInterval < TimeSpan.FromMilliseconds(10) || ProgressInterval > TimeSpan.FromHours(1))
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"ProgressInterval is {ProgressInterval}, but must be 10 ms to 1 hour.");
    }
}
