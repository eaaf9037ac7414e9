using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// Announces this member's durably applied index: at the tick after it changes, and periodically otherwise. The other members retain the entries
/// after it, because this member may need them to repair its log.
/// </summary>
internal sealed class AppliedIndexAnnouncer(ITransport transport, GroupId group)
{
    // The transport may lose an announcement, so an unchanged one is repeated with exponential backoff between these bounds, in ticks.
    private const int RepeatBackoffTicksMin = 10;
    private const int RepeatBackoffTicksMax = 160;

    private LogIndex _announcedIndex;
    private long _repeatAtTick = RepeatBackoffTicksMin;
    private int _repeatBackoffTicks = RepeatBackoffTicksMin;

    public void Tick(long tick, LogIndex appliedIndex)
    {
        bool hasChanged = appliedIndex != _announcedIndex;
        if (!hasChanged && tick < _repeatAtTick)
            return;
        _repeatBackoffTicks = hasChanged ? RepeatBackoffTicksMin : Math.Min(2 * _repeatBackoffTicks, RepeatBackoffTicksMax);
        _repeatAtTick = tick + _repeatBackoffTicks;
        _announcedIndex = appliedIndex;
        transport.Announce(group, appliedIndex);
    }
}
