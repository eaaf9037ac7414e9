using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Measures how long a member's oldest committed entry has been waiting to be applied. Thread-safe.</summary>
/// <remarks>
/// The leader admits writes as fast as it applies them, so a slower follower falls behind whatever its own window is. Only the calls take samples, so
/// the result is never too high. Unlike the latency of past writes, it also falls while every write is refused.
/// </remarks>
internal sealed class ApplyLagMeter(TimeProvider time)
{
    // Enough for ten seconds. A longer lag loses only its later samples.
    private const int SamplesMax = 100;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Queue<(LogIndex Commit, long SeenAt)> _samples = new();
    private long _sampledAt;

    public TimeSpan Measure(LogIndex commit, LogIndex applied)
    {
        if (applied >= commit)
            return TimeSpan.Zero;
        long now = time.GetTimestamp();
        using (Uninterruptible.Enter(_lock))
        {
            while (_samples.TryPeek(out (LogIndex Commit, long) oldest) && oldest.Commit <= applied)
                _samples.Dequeue();
            if (_samples.Count == 0 || (_samples.Count < SamplesMax && time.GetElapsedTime(_sampledAt, now) >= SampleInterval))
                _samples.Enqueue((commit, _sampledAt = now));
            return time.GetElapsedTime(_samples.Peek().SeenAt, now);
        }
    }
}
