using RaftKv.Commands;
using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Raft;

namespace RaftKv.Tests.Leases;

/// <summary>A leader that has just restarted learns of the time that it has missed twice: from its predecessor, and from the wall clocks.</summary>
public sealed class DeadlineHandoverTests
{
    private const long LeaseId = TtlLeaseIdRange.FirstId + 1;
    private const long MissedMillis = 4000;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_missed_time_counts_once(bool isHandoverFirst)
    {
        NodeId[] voters = [new(1)];
        LocalLeaseClock clock = new(new ManualTime(), systemClock: null, static () => true);
        LeaseRecord lease = new(TimeToLiveMillis: 10_000, GrantLogIndex: 5, RemainingMillis: 10_000, DeadlineClusterMillis: 10_000);
        LeaderLeaseTracker tracker = new(
            clock, [new LeaseChange(LeaseId, lease)], new ClusterClockReading(default, [(voters[0], 0)]), default, hasClusterClock: true);
        Action[] steps =
        [
            () => tracker.ApplyHandover([new LeaseRemainingTime(LeaseId, lease.GrantLogIndex, 10_000 - MissedMillis)], clock.Now()),
            () => tracker.AddWallClockSample(voters[0], MissedMillis, requestedAt: 0, voters),
        ];

        foreach (Action step in isHandoverFirst ? steps : Enumerable.Reverse(steps))
            step();

        Assert.Equal(10_000 - MissedMillis, tracker.CreateResponse(LeaseId).RemainingMillis);
    }
}
