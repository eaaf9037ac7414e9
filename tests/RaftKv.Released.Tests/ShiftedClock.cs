namespace RaftKv.Released.Tests;

/// <summary>A wall clock that starts at a given time and runs at normal speed.</summary>
internal sealed class ShiftedClock(DateTimeOffset start) : TimeProvider
{
    private readonly long _startedAt = System.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => start + GetElapsedTime(_startedAt);
}
