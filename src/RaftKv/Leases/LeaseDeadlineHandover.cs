using RaftKv.Commands;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// The deadlines that only a former leader knows, on their way to its successor. They are sent after the leadership has ended, so they are final,
/// and the cause of the change does not matter. If they are lost, the leases last longer, as after a crash. Not thread-safe.
/// </summary>
/// <param name="term">The term in which this member led.</param>
/// <param name="leases">The leases.</param>
internal sealed class LeaseDeadlineHandover(Term term, LeaseEntry[] leases)
{
    private const int LeasesPerDatagram = 1024;
    private const int DatagramsPerTick = 32;

    // Datagrams can be lost, and a repeated one does no harm.
    private const int SendRoundCount = 3;

    private int _nextIndex;
    private int _completedRounds;

    /// <summary>The only term whose leader may use the deadlines. A leader in between could have renewed the leases.</summary>
    public long NextTerm => term.Value + 1;

    public bool HasBegun => _nextIndex + _completedRounds > 0;

    public bool IsFirstRoundSent => _completedRounds > 0;

    public bool IsDone => _completedRounds == SendRoundCount;

    /// <summary>Returns the datagrams for one pass.</summary>
    public List<LeaseClockMessage> NextDatagrams(ClusterTime now)
    {
        List<LeaseClockMessage> messages = [];
        while (messages.Count < DatagramsPerTick && _nextIndex < leases.Length)
        {
            List<LeaseRemainingTime> remainingTimes = [];
            foreach (LeaseEntry entry in leases.AsSpan(_nextIndex, Math.Min(LeasesPerDatagram, leases.Length - _nextIndex)))
                remainingTimes.Add(new LeaseRemainingTime(entry.Id, entry.GrantIndex, Math.Max(0, entry.Deadline - now.MillisForLease(entry.Id))));
            _nextIndex += remainingTimes.Count;
            messages.Add(new LeaseClockMessage.DeadlineHandover(NextTerm, remainingTimes));
        }
        if (_nextIndex == leases.Length)
            (_nextIndex, _completedRounds) = (0, _completedRounds + 1);
        return messages;
    }
}
