namespace RaftKv.Tests.Backups;

/// <summary>The system's clock with a time of day that a test can set wrong.</summary>
internal sealed class WallClock : TimeProvider
{
    private long _errorTicks;

    public TimeSpan Error
    {
        get => TimeSpan.FromTicks(Volatile.Read(ref _errorTicks));
        set => Volatile.Write(ref _errorTicks, value.Ticks);
    }

    public override DateTimeOffset GetUtcNow() => System.GetUtcNow() + Error;
}
