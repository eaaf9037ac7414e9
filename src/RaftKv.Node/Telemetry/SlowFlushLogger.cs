using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>Logs flushes of the log that take a second or longer, at most twice a minute. Only the log's thread calls it.</summary>
internal sealed class SlowFlushLogger(ILogger logger, NodeId self, TimeProvider clock)
{
    // The threshold of etcd's "slow fdatasync" warning.
    private static readonly TimeSpan Threshold = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromSeconds(30);

    private readonly LogRateLimiter _warningLimiter = new(WarningInterval);
    private long _flushStartTimestamp;

    public void OnFlushStarted() => _flushStartTimestamp = clock.GetTimestamp();

    public void OnFlushCompleted()
    {
        TimeSpan elapsed = clock.GetElapsedTime(_flushStartTimestamp);
        if (elapsed >= Threshold && _warningLimiter.TryAcquire(clock))
            NodeLog.SlowFlush(logger, self, (long)elapsed.TotalMilliseconds);
    }
}
