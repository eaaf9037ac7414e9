namespace RaftKv.Load.Overload;

/// <summary>The calls that one replica makes. Without a rate or workers, all calls start at once.</summary>
/// <param name="Kind">What each call does.</param>
/// <param name="Count">The number of calls.</param>
/// <param name="ValueBytes">The size of each value.</param>
internal sealed record Flood(CallKind Kind, int Count, int ValueBytes)
{
    /// <summary>The calls that start each second, whether or not earlier calls have ended.</summary>
    public int PerSecond { get; init; }

    /// <summary>The number of callers that each wait for their result.</summary>
    public int Workers { get; init; }

    /// <summary>The time after which a flood with a rate or workers starts no more calls.</summary>
    public int Seconds { get; init; }

    /// <summary>Whether each caller cancels after a second. A <see cref="DocumentWorker"/> then runs beside the flood.</summary>
    public bool Cancels { get; init; }
}
