namespace RaftKv.WebConsole.Members;

/// <summary>A thread-safe histogram of durations from a microsecond to an hour, accurate to about 10%.</summary>
internal sealed class DurationHistogram
{
    private const int BucketsPerDoubling = 4;
    private const int DoublingCount = 32;

    private readonly int[] _bucketCounts = new int[BucketsPerDoubling * DoublingCount];

    public void Add(double seconds) =>
        Interlocked.Increment(ref _bucketCounts[(int)Math.Min(BucketsPerDoubling * Math.Log2(Math.Max(1, seconds * 1e6)), _bucketCounts.Length - 1)]);

    /// <summary>Returns a quantile in milliseconds, or null if there are no values, and resets the histogram.</summary>
    public double? GetQuantileMillisAndReset(double quantile)
    {
        int[] counts = [.. Enumerable.Range(0, _bucketCounts.Length).Select(bucket => Interlocked.Exchange(ref _bucketCounts[bucket], 0))];
        long remainingSamples = (long)Math.Ceiling(counts.Sum(static count => (long)count) * quantile);
        for (int bucket = 0; bucket < counts.Length && remainingSamples > 0; bucket++)
        {
            remainingSamples -= counts[bucket];
            if (remainingSamples <= 0)
                return Math.Round(Math.Pow(2, (bucket + 0.5) / BucketsPerDoubling) / 1000, 3);
        }
        return null;
    }
}
