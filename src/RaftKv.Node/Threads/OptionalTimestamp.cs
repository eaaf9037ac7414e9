namespace RaftKv.Node.Threads;

/// <summary>When an event happened, if it has happened at all. Unlike a nullable timestamp, it can be shared between threads.</summary>
/// <remarks>Pass the same clock to every call.</remarks>
internal sealed class OptionalTimestamp
{
    // Zero is a valid timestamp, because simulated and fake clocks start there.
    private const long Unset = long.MinValue;

    private long _timestamp = Unset;

    public bool IsSet => Volatile.Read(ref _timestamp) != Unset;

    /// <summary>Records the current time, and returns whether it is the first that was recorded.</summary>
    public bool SetToNow(TimeProvider clock) => Interlocked.Exchange(ref _timestamp, clock.GetTimestamp()) == Unset;

    /// <summary>Records the current time, unless a time is already recorded.</summary>
    public void SetToNowIfUnset(TimeProvider clock) => Interlocked.CompareExchange(ref _timestamp, clock.GetTimestamp(), Unset);

    /// <summary>Forgets the recorded time.</summary>
    public void Clear() => Volatile.Write(ref _timestamp, Unset);

    /// <summary>Returns the time since the event, or null if none is recorded. Null is neither less nor greater than any duration.</summary>
    public TimeSpan? Elapsed(TimeProvider clock) =>
        Volatile.Read(ref _timestamp) is not Unset and var timestamp ? clock.GetElapsedTime(timestamp) : null;
}
