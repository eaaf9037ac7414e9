namespace RaftKv.Node.Limits;

/// <summary>The highest value that was added in the last five to ten seconds, as of the latest call.</summary>
internal struct RecentMaximum
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    private TimeSpan _periodStartedAt;
    private double _current;
    private double _previous;

    public readonly double Value => Math.Max(_current, _previous);

    public void Add(double value, TimeSpan now)
    {
        if (now - _periodStartedAt > Period)
        {
            _previous = now - _periodStartedAt > 2 * Period ? 0 : _current;
            _current = 0;
            _periodStartedAt = now;
        }
        _current = Math.Max(_current, value);
    }
}
