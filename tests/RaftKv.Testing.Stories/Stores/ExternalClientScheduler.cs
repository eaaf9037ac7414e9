using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>The scheduler of a client outside all members. Its clock shows the simulation's own time.</summary>
internal sealed class ExternalClientScheduler(KeyValueWorkload workload, SplittableRandom random) : SimulatedScheduler(random)
{
    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddMicroseconds(GetTimestamp());

    public override long GetTimestamp() => workload.VirtualNowMicros;

    protected override void ScheduleAfter(TimeSpan delay, Action work) => workload.Cluster.Events.ScheduleAfter((long)delay.TotalMicroseconds, work);
}
