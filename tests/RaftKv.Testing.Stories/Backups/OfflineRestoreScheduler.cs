using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>The scheduler of a restore outside any member. Jobs run at once, and a pause only advances its own monotonic clock.</summary>
internal sealed class OfflineRestoreScheduler(DateTimeOffset now, SplittableRandom random) : SimulatedScheduler(random)
{
    private long _elapsedMicros;

    public override DateTimeOffset GetUtcNow() => now;

    public override long GetTimestamp() => _elapsedMicros;

    protected override void ScheduleAfter(TimeSpan delay, Action work)
    {
        _elapsedMicros += (long)delay.TotalMicroseconds;
        work();
    }
}
