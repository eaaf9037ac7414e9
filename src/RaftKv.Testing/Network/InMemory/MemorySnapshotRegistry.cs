using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>
/// The snapshots that a member has open for its peers, one per peer and group. They stay open for a while, so that a fetch can resume.
/// </summary>
internal sealed class MemorySnapshotRegistry(ISnapshotSource? source, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly SortedList<(NodeId Peer, GroupId Group), (ISnapshotReader Reader, long UsedAt)> _openSnapshots = [];

    /// <summary>Returns the snapshot that the peer has begun to fetch, or else opens the newest one. Returns null if there is none.</summary>
    public SnapshotDescription? Open(NodeId peer, GroupId group, LogPosition atLeast, SnapshotHolding received)
    {
        lock (_lock)
        {
            CloseUnused();
            if (_openSnapshots.TryGetValue((peer, group), out (ISnapshotReader Reader, long UsedAt) existing))
            {
                SnapshotDescription description = existing.Reader.Description;
                if (received.Bytes > 0 && description.Id == received.Id && description.Position.Index >= atLeast.Index)
                    return description;
                Close(peer, group);
            }
            ISnapshotReader? opened = source?.Open(group, atLeast);
            if (opened is not null)
                _openSnapshots.Add((peer, group), (opened, time.GetTimestamp()));
            return opened?.Description;
        }
    }

    /// <summary>Reads from a snapshot. Returns null if it is no longer open.</summary>
    public int? Read(NodeId peer, GroupId group, long id, long offset, Span<byte> destination)
    {
        lock (_lock)
        {
            if (!_openSnapshots.TryGetValue((peer, group), out (ISnapshotReader Reader, long UsedAt) entry) || entry.Reader.Description.Id != id)
                return null;
            _openSnapshots[(peer, group)] = (entry.Reader, time.GetTimestamp());
            return entry.Reader.Read(offset, destination);
        }
    }

    public void Close(NodeId peer, GroupId group)
    {
        lock (_lock)
        {
            if (_openSnapshots.Remove((peer, group), out (ISnapshotReader Reader, long UsedAt) entry))
                entry.Reader.Dispose();
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach ((ISnapshotReader reader, _) in _openSnapshots.Values)
                reader.Dispose();
            _openSnapshots.Clear();
        }
    }

    private void CloseUnused()
    {
        foreach (((NodeId peer, GroupId group), (_, long usedAt)) in _openSnapshots.ToList())
        {
            if (time.GetElapsedTime(usedAt) >= IdleTimeout)
                Close(peer, group);
        }
    }
}
