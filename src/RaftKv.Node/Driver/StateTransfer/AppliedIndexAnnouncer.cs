using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Announces this member's durably applied index: at the tick after it changes, and periodically otherwise. The other members retain the entries
/// after it, because this member may need them to repair its log.
/// </summary>
internal sealed class AppliedIndexAnnouncer(ITransport transport, GroupId group)
{
    // The transport may lose an announcement, so an unchanged one is repeated with exponential backoff between these bounds, in ticks.
    private const int BackoffTicksMin = 10;
    private const int BackoffTicksMax = 160;

    private LogIndex _announcedIndex;
    private long _repeatAtTick = BackoffTicksMin;
    private int _backoffTicks = BackoffTicksMin;

    public void Tick(long tick, LogIndex appliedIndex)
    {
        bool hasChanged = appliedIndex != _announcedIndex;
        if (!hasChanged && tick < _repeatAtTick)
            return;
        _backoffTicks = hasChanged ? BackoffTicksMin : Math.Min(2 * _backoffTicks, BackoffTicksMax);
        _repeatAtTick = tick + _backoffTicks;
        _announcedIndex = appliedIndex;
        transport.Announce(group, appliedIndex);
    }
}
