using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>Logs flushes of the log that take a second or longer, at most twice a minute. Only the log's thread calls it.</summary>
internal sealed class SlowFlushLogger(ILogger logger, NodeId self, TimeProvider time)
{
    // The threshold of etcd's "slow fdatasync" warning.
    private static readonly TimeSpan Threshold = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromSeconds(30);

    private long _beganAt;
    private long? _warnedAt;

    public void OnFlushStarted() => _beganAt = time.GetTimestamp();

    public void OnFlushCompleted()
    {
        TimeSpan elapsed = time.GetElapsedTime(_beganAt);
        if (elapsed < Threshold || (_warnedAt is { } at && time.GetElapsedTime(at) < WarningInterval))
            return;
        _warnedAt = time.GetTimestamp();
        NodeLog.SlowFlush(logger, self, (long)elapsed.TotalMilliseconds);
    }
}
