namespace RaftKv.Node.Limits;

/// <summary>Measures the silences in which a writer has writes in flight, and the cluster completes nothing. Not thread-safe.</summary>
/// <remarks>
/// A silence is one flush or round trip. Its load is what was in flight at its start, or what all writers complete at its end, whichever is more.
/// Writes that are admitted during a silence cannot have caused it, so the first slow flush has a light load although the window fills meanwhile.
/// </remarks>
internal sealed class SilenceMeter
{
    // Writes that are admitted this soon may still reach the same flush.
    private static readonly TimeSpan JoiningTime = TimeSpan.FromMilliseconds(20);

    // The writes of a batch complete one after another, so its load is not known at once.
    private static readonly TimeSpan SettlingTimeMax = TimeSpan.FromMilliseconds(50);

    private Silence _current;
    private Silence _ended;

    public void OnAdmitted(in AdmissionSample write)
    {
        if (write.InFlightBytes == write.Bytes)
            _current = new Silence(write.AdmittedAt, write.ClusterBytes, write.InFlightBytes);
        else if (write.AdmittedAt - _current.StartedAt < JoiningTime)
            _current.InFlightBytes = write.InFlightBytes;
    }

    /// <summary>Records the load at any moment. Returns a silence whose load is now known.</summary>
    /// <param name="load">The load, without a write that has just completed.</param>
    /// <param name="hasCompleted">Whether one of this writer's writes has just completed.</param>
    /// <param name="countsOwnSilences">Whether a silence lasts until this writer's next completion, and includes what the others complete.</param>
    public LoadedDelay? Observe(in ObservedLoad load, bool hasCompleted, bool countsOwnSilences)
    {
        LoadedDelay? settled = null;
        if (_ended.Duration > TimeSpan.Zero && load.Now - _ended.EndedAt >= Durations.Min(SettlingTimeMax, _ended.Duration / 4))
        {
            long completedBytes = (countsOwnSilences ? load.ClusterBytes : _current.ClusterBytes) - _ended.ClusterBytes;
            settled = new LoadedDelay(_ended.Duration, Math.Max(_ended.InFlightBytes, completedBytes), load.Now);
            _ended = default;
        }
        bool hasEnded = hasCompleted || (!countsOwnSilences && load.ClusterBytes != _current.ClusterBytes);
        // Another writer's batch is noticed late, so that silence counts only until the previous observation.
        if (hasCompleted || (!hasEnded && load.InFlightBytes > 0))
            _current.EndedAt = load.Now;
        if (hasEnded)
        {
            if (_current.Duration > _ended.Duration)
                _ended = _current;
            _current = new Silence(load.Now, load.ClusterBytes, load.InFlightBytes);
        }
        return settled;
    }

    private record struct Silence(TimeSpan StartedAt, long ClusterBytes, long InFlightBytes)
    {
        public TimeSpan EndedAt { get; set; } = StartedAt;

        public readonly TimeSpan Duration => EndedAt - StartedAt;
    }
}
