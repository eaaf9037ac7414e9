namespace RaftKv.Node.Transport;

/// <summary>Limits the datagrams of an urgent connection, so that a flood of renewals cannot queue ahead of its heartbeats. Thread-safe.</summary>
internal sealed class DatagramCopyBudget
{
    // About 900 renewals.
    private const double BytesPerSecond = 8 * 1024;

    private static readonly TimeSpan BurstDuration = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private TimeSpan _spentUntil;

    /// <summary>Returns whether a datagram may be sent. One that exceeds the budget is sent, and delays the next.</summary>
    public bool TrySpend(int bytes, TimeSpan now)
    {
        lock (_lock)
        {
            if (_spentUntil - now >= BurstDuration)
                return false;
            _spentUntil = (_spentUntil > now ? _spentUntil : now) + TimeSpan.FromSeconds(bytes / BytesPerSecond);
            return true;
        }
    }
}
