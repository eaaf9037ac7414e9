namespace RaftKv;

/// <summary>
/// The first minute of a background task, in which it does not warn that the cluster is unavailable. Replicas rarely start at the same moment.
/// </summary>
internal sealed class StartupGracePeriod(TimeProvider time)
{
    private static readonly TimeSpan Duration = TimeSpan.FromMinutes(1);

    private readonly long _startedAt = time.GetTimestamp();

    /// <summary>Whether a failure may only mean that the other replicas have not started yet.</summary>
    public bool Excuses(Exception failure) =>
        failure is RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.NotOpen or RaftKvError.Timeout }
        && time.GetElapsedTime(_startedAt) < Duration;
}
