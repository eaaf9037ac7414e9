using RaftKv.Commands;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// The deadlines that only a former leader knows, on their way to its successor. They are sent after the leadership has ended, so they are final,
/// and the cause of the change does not matter. If they are lost, the leases last longer, as after a crash. Not thread-safe.
/// </summary>
/// <param name="term">The term in which this member led.</param>
/// <param name="leases">The leases.</param>
internal sealed class LeaseHandover(Term term, LeaseEntry[] leases)
{
    private const int LeasesPerDatagram = 1024;
    private const int DatagramsPerTick = 32;

    // Datagrams can be lost, and a repeated one does no harm.
    private const int Rounds = 3;

    private int _nextIndex;
    private int _rounds;

    /// <summary>The only term whose leader may use the deadlines. A leader in between could have renewed the leases.</summary>
    public long NextTerm => term.Value + 1;

    public bool HasBegun => _nextIndex + _rounds > 0;

    public bool IsSentOnce => _rounds > 0;

    public bool IsDone => _rounds == Rounds;

    /// <summary>Returns the datagrams for one pass.</summary>
    public List<ClockMessage> NextDatagrams(ClockTime now)
    {
        List<ClockMessage> messages = [];
        while (messages.Count < DatagramsPerTick && _nextIndex < leases.Length)
        {
            List<LeaseReading> readings = [];
            foreach (LeaseEntry entry in leases.AsSpan(_nextIndex, Math.Min(LeasesPerDatagram, leases.Length - _nextIndex)))
                readings.Add(new LeaseReading(entry.Id, entry.GrantIndex, Math.Max(0, entry.Deadline - now.ForLease(entry.Id))));
            _nextIndex += readings.Count;
            messages.Add(new ClockMessage.Handover(NextTerm, readings));
        }
        if (_nextIndex == leases.Length)
            (_nextIndex, _rounds) = (0, _rounds + 1);
        return messages;
    }
}
