namespace RaftKv.Housekeeping;

/// <summary>Samples the store's revision over time, to find the revisions that are older than a given age.</summary>
/// <param name="retention">The retention time.</param>
internal sealed class RevisionAgeTracker(TimeSpan retention)
{
    // Samples per retention time. History is therefore kept up to a sixteenth longer than requested.
    private const int SamplesPerRetention = 16;

    // Each says that a revision existed at a time. Times and revisions both increase, and only the first sample can be expired.
    private List<(TimeSpan At, long Revision)> _samples = [];

    /// <summary>The minimum time between two samples.</summary>
    public TimeSpan SampleInterval => retention / SamplesPerRetention;

    /// <summary>The newest revision that is known to be older than the retention time, or 0 if there is none.</summary>
    public long NewestExpiredRevision { get; private set; }

    /// <summary>Whether a sample has yet to expire. Revision 1 is the empty store, which has no history.</summary>
    public bool HasUnexpiredHistory => _samples is [.., var newestSample] && newestSample.Revision > Math.Max(1, NewestExpiredRevision);

    /// <summary>Records the current revision.</summary>
    /// <param name="now">The current monotonic time.</param>
    /// <param name="revision">The store's revision.</param>
    public void Record(TimeSpan now, long revision)
    {
        if (_samples is not [.., var newestSample] || (revision > newestSample.Revision && now - newestSample.At >= SampleInterval))
            _samples.Add((now, revision));
        while (_samples.Count > 1 && now - _samples[1].At >= retention)
            _samples.RemoveAt(0);
        if (now - _samples[0].At >= retention)
            NewestExpiredRevision = Math.Max(NewestExpiredRevision, _samples[0].Revision);
    }

    /// <summary>Lists the samples with their current ages.</summary>
    public (long Revision, TimeSpan Age)[] ListAges(TimeSpan now) => [.. _samples.Select(sample => (sample.Revision, now - sample.At))];

    /// <summary>Adds the samples of another process. The ages must not be overestimated.</summary>
    public void Merge(TimeSpan now, IEnumerable<(long Revision, TimeSpan Age)> ages)
    {
        List<(TimeSpan At, long Revision)> mergedSamples = [];
        foreach ((TimeSpan At, long Revision) sample in _samples.Concat(ages.Select(age => (now - age.Age, age.Revision))).Order())
        {
            if (mergedSamples is not [.., var previousSample] || sample.Revision > previousSample.Revision)
                mergedSamples.Add(sample);
        }
        _samples = mergedSamples;
    }
}
