using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Announces this member's durably applied index: at the tick after it changes, and periodically otherwise. The other members retain the entries
/// after it, because this member may need them to repair its log.
/// </summary>
internal sealed class AppliedAnnouncement(ITransport transport, GroupId group)
{
    // The transport may lose an announcement, so an unchanged one is repeated with exponential backoff between these bounds, in ticks.
    private const int PauseTicksMin = 10;
    private const int PauseTicksMax = 160;

    private LogIndex _announced;
    private long _repeatAt = PauseTicksMin;
    private int _backoffTicks = PauseTicksMin;

    public void Tick(long tick, LogIndex applied)
    {
        bool hasChanged = applied != _announced;
        if (!hasChanged && tick < _repeatAt)
            return;
        _backoffTicks = hasChanged ? PauseTicksMin : Math.Min(2 * _backoffTicks, PauseTicksMax);
        _repeatAt = tick + _backoffTicks;
        _announced = applied;
        transport.Announce(group, applied);
    }
}
