namespace RaftKv.Coordination;

/// <summary>Compares the wall clocks of replicas for jobs and queues, so that one wrong clock makes nothing due early.</summary>
internal static class MajorityWallClock
{
    /// <summary>Returns the latest time that more than half of the clocks have reached.</summary>
    public static DateTimeOffset LatestTimeReachedByMajority(IReadOnlyCollection<DateTimeOffset> clockTimes) =>
        clockTimes.Order().ElementAt((clockTimes.Count - 1) / 2);
}
