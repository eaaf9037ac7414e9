using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Estimates how long an entry that is committed now will wait to be applied on a member. Thread-safe.</summary>
/// <remarks>
/// Each member admits writes as fast as it applies them, so a slower one falls behind whatever its own window is. The estimate is the age of the
/// oldest unapplied entry, scaled by how much the backlog exceeds what was applied in that time. Only the calls take samples. Unlike the latency of
/// past writes, the estimate also falls while every write is refused.
/// </remarks>
internal sealed class ApplyLagMeter(TimeProvider time)
{
    // Enough for ten seconds. A longer lag loses only its later samples.
    private const int SamplesMax = 100;

    // In a short stall, nothing is applied, which says little about the rate. Neither does a backlog of a few entries.
    private const double GrowthMax = 3;
    private const double SmallBacklogEntries = 100;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Queue<Sample> _samples = new();
    private long _sampledAt;

    public TimeSpan Measure(LogIndex commit, LogIndex applied)
    {
        if (applied >= commit)
            return TimeSpan.Zero;
        long now = time.GetTimestamp();
        Sample oldest;
        using (Uninterruptible.Enter(_lock))
        {
            while (_samples.TryPeek(out oldest) && oldest.Commit <= applied)
                _samples.Dequeue();
            if (_samples.Count == 0 || (_samples.Count < SamplesMax && time.GetElapsedTime(_sampledAt, now) >= SampleInterval))
                _samples.Enqueue(new Sample(commit, applied, _sampledAt = now));
            oldest = _samples.Peek();
        }
        double growth = (commit.Value - applied.Value) / Math.Max(SmallBacklogEntries, applied.Value - oldest.Applied.Value);
        return time.GetElapsedTime(oldest.SeenAt, now) * Math.Clamp(growth, 1, GrowthMax);
    }

    private readonly record struct Sample(LogIndex Commit, LogIndex Applied, long SeenAt);
}
