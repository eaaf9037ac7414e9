using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>The snapshots that simulated members have open for their peers. Each is closed after it has been unused for a minute.</summary>
internal sealed class SimulatedSnapshotRegistry(VirtualTimeEventQueue events)
{
    private const long IdleTimeoutMicros = 60_000_000;

    private readonly SortedList<(NodeId From, NodeId To, GroupId Group), (ISnapshotReader Reader, long UsedAt)> _openSnapshots = [];

    public ISnapshotReader? Find(NodeId from, NodeId to, GroupId group)
    {
        if (!_openSnapshots.TryGetValue((from, to, group), out (ISnapshotReader Reader, long UsedAt) entry))
            return null;
        _openSnapshots[(from, to, group)] = (entry.Reader, events.NowMicros);
        return entry.Reader;
    }

    public void Add(NodeId from, NodeId to, GroupId group, ISnapshotReader reader)
    {
        Close(from, to, group);
        _openSnapshots.Add((from, to, group), (reader, events.NowMicros));
        ScheduleExpiry((from, to, group), reader);
    }

    public void Close(NodeId from, NodeId to, GroupId group)
    {
        if (_openSnapshots.Remove((from, to, group), out (ISnapshotReader Reader, long UsedAt) entry))
            entry.Reader.Dispose();
    }

    /// <summary>Drops the snapshots of a member that has crashed.</summary>
    public void RemoveSnapshotsOf(NodeId from)
    {
        foreach ((NodeId From, NodeId To, GroupId Group) key in _openSnapshots.Keys.Where(key => key.From == from).ToList())
            _openSnapshots.Remove(key);
    }

    private void ScheduleExpiry((NodeId From, NodeId To, GroupId Group) key, ISnapshotReader reader) =>
        events.ScheduleAfter(IdleTimeoutMicros, () =>
        {
            if (!_openSnapshots.TryGetValue(key, out (ISnapshotReader Reader, long UsedAt) entry) || entry.Reader != reader)
                return;
            if (entry.UsedAt + IdleTimeoutMicros <= events.NowMicros)
                Close(key.From, key.To, key.Group);
            else
                ScheduleExpiry(key, reader);
        });
}
