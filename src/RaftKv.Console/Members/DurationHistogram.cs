namespace RaftKv.WebConsole.Members;

/// <summary>A thread-safe histogram of durations from a microsecond to an hour, accurate to about 10%.</summary>
internal sealed class DurationHistogram
{
    private const int StepsPerDoubling = 4;
    private const int Doublings = 32;

    private readonly int[] _counts = new int[StepsPerDoubling * Doublings];

    public void Add(double seconds) =>
        Interlocked.Increment(ref _counts[(int)Math.Min(StepsPerDoubling * Math.Log2(Math.Max(1, seconds * 1e6)), _counts.Length - 1)]);

    /// <summary>Returns a quantile in milliseconds, or null if there are no values, and resets the histogram.</summary>
    public double? TakeQuantile(double quantile)
    {
        int[] counts = [.. Enumerable.Range(0, _counts.Length).Select(step => Interlocked.Exchange(ref _counts[step], 0))];
        long remaining = (long)Math.Ceiling(counts.Sum(static count => (long)count) * quantile);
        for (int step = 0; step < counts.Length && remaining > 0; step++)
        {
            remaining -= counts[step];
            if (remaining <= 0)
                return Math.Round(Math.Pow(2, (step + 0.5) / StepsPerDoubling) / 1000, 3);
        }
        return null;
    }
}
