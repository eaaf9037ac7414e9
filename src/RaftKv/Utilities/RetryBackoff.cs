using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>The delays of a background loop whose request to the store has failed. Not thread-safe.</summary>
/// <param name="clock">The store's clock.</param>
internal sealed class RetryBackoff(TimeProvider clock)
{
    /// <summary>The delay during a long outage. It is short, because all work waits that long after the store is back.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(1);

    private readonly Backoff _backoff = new(DelayMax / 4, DelayMax);

    public Task DelayAsync(CancellationToken cancellationToken) => InPlaceTask.Delay(_backoff.NextDelay(), clock).OrCanceled(cancellationToken);

    public void Reset() => _backoff.Reset();
}
