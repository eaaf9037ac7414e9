namespace RaftKv.Coordination;

/// <summary>Decides what time it is for jobs and queues, from the replicas' wall clocks, so that one wrong clock makes nothing due early.</summary>
/// <param name="storeClock">The store's clock, which runs even if the application's clock is a fake.</param>
internal sealed class MajorityWallClock(TimeProvider storeClock)
{
    /// <summary>How long a replica waits for its peers. After an outage, replicas return one by one, and the first may have a wrong clock.</summary>
    public static readonly TimeSpan WaitForPeersTimeout = TimeSpan.FromSeconds(5);

    private long? _peerWaitStartedAt;

    /// <summary>Whether this replica is alone although it expects peers. The next reading may then differ even if nothing has changed.</summary>
    public bool IsMissingPeers => _peerWaitStartedAt is not null;

    /// <summary>Called when this replica may have become the only one, so that its wait does not begin only with the next reading.</summary>
    public void BeginWaitForPeers() => _peerWaitStartedAt = storeClock.GetTimestamp();

    /// <summary>Returns the latest time that more than half of the clocks have reached, or null while a lone replica waits for its peers.</summary>
    /// <param name="clockTimes">A reading of each replica's clock, including this one's.</param>
    /// <param name="expectsPeers">Whether a lone replica has reason to distrust its clock.</param>
    public DateTimeOffset? Read(IReadOnlyCollection<DateTimeOffset> clockTimes, bool expectsPeers)
    {
        _peerWaitStartedAt = clockTimes.Count == 1 && expectsPeers ? _peerWaitStartedAt ?? storeClock.GetTimestamp() : null;
        return _peerWaitStartedAt is { } waitStartedAt && storeClock.GetElapsedTime(waitStartedAt) < WaitForPeersTimeout
            ? null
            : clockTimes.Order().ElementAt((clockTimes.Count - 1) / 2);
    }
}
