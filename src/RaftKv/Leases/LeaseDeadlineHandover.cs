using RaftKv.Commands;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// The deadlines that only a former leader knows, on their way to its successor. They are sent after the leadership has ended, so they are final,
/// and the cause of the change does not matter. If they are lost, the leases last longer, as after a crash. Not thread-safe.
/// </summary>
/// <param name="term">The term in which this member led.</param>
/// <param name="leases">The leases.</param>
internal sealed class LeaseDeadlineHandover(Term term, LeaderLeaseEntry[] leases)
{
    private const int LeasesPerDatagram = 1024;
    private const int DatagramsPerTick = 32;

    // Datagrams can be lost, and a repeated one does no harm.
    private const int SendRoundCount = 3;

    private int _nextLeaseIndex;
    private int _completedRounds;

    /// <summary>The only term whose leader may use the deadlines. A leader in between could have renewed the leases.</summary>
    public long NextTerm => term.Value + 1;

    public bool HasStartedSending => _nextLeaseIndex + _completedRounds > 0;

    public bool IsFirstRoundSent => _completedRounds > 0;

    public bool AreAllRoundsSent => _completedRounds == SendRoundCount;

    /// <summary>Returns the datagrams for one pass.</summary>
    public List<LeaseClockMessage> TakeNextMessages(ClusterTime now)
    {
        List<LeaseClockMessage> messages = [];
        while (messages.Count < DatagramsPerTick && _nextLeaseIndex < leases.Length)
        {
            List<LeaseRemainingTime> remainingTimes = [];
            foreach (LeaderLeaseEntry entry in leases.AsSpan(_nextLeaseIndex, Math.Min(LeasesPerDatagram, leases.Length - _nextLeaseIndex)))
                remainingTimes.Add(new LeaseRemainingTime(
                    entry.Id, entry.GrantLogIndex, Math.Max(0, entry.DeadlineLocalMillis - now.MillisOnClockOfLease(entry.Id))));
            _nextLeaseIndex += remainingTimes.Count;
            messages.Add(new LeaseClockMessage.DeadlineHandover(NextTerm, remainingTimes));
        }
        if (_nextLeaseIndex == leases.Length)
            (_nextLeaseIndex, _completedRounds) = (0, _completedRounds + 1);
        return messages;
    }
}
