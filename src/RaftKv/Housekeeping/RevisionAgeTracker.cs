namespace RaftKv.Housekeeping;

/// <summary>Samples the store's revision over time, to find the revisions that are older than a given age.</summary>
/// <param name="retention">The retention time.</param>
internal sealed class RevisionAgeTracker(TimeSpan retention)
{
    // Samples per retention time. History is therefore kept up to a sixteenth longer than requested.
    private const int SamplesPerRetention = 16;

    private readonly Queue<(TimeSpan At, long Revision)> _samples = new();
    private TimeSpan _lastSampleAt = TimeSpan.MinValue;

    /// <summary>The newest revision that is known to be older than the retention time, or 0 if there is none.</summary>
    public long NewestExpiredRevision { get; private set; }

    /// <summary>Records the current revision.</summary>
    /// <param name="now">The current monotonic time.</param>
    /// <param name="revision">The store's revision.</param>
    public void Record(TimeSpan now, long revision)
    {
        if (_lastSampleAt == TimeSpan.MinValue || now - _lastSampleAt >= retention / SamplesPerRetention)
        {
            _samples.Enqueue((now, revision));
            _lastSampleAt = now;
        }
        while (_samples.TryPeek(out (TimeSpan At, long Revision) oldestSample) && now - oldestSample.At >= retention)
        {
            NewestExpiredRevision = Math.Max(NewestExpiredRevision, oldestSample.Revision);
            _samples.Dequeue();
        }
    }
}
