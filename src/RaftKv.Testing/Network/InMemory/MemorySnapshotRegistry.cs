using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>
/// The snapshots that a member has open for its peers, one per peer and group. They stay open for a while, so that a fetch can resume.
/// </summary>
internal sealed class MemorySnapshotRegistry(ISnapshotSource? source, TimeProvider timeProvider) : IDisposable
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly SortedList<(NodeId Peer, GroupId Group), (ISnapshotReader Reader, long UsedAt)> _openSnapshots = [];

    /// <summary>Returns the snapshot that the peer has begun to fetch, or else opens the newest one. Returns null if there is none.</summary>
    public SnapshotDescription? Open(NodeId peer, GroupId group, LogPosition minimumPosition, SnapshotHolding receivedPrefix)
    {
        lock (_lock)
        {
            CloseIdleSnapshots();
            if (_openSnapshots.TryGetValue((peer, group), out (ISnapshotReader Reader, long UsedAt) openSnapshot))
            {
                SnapshotDescription description = openSnapshot.Reader.Description;
                if (receivedPrefix.Bytes > 0 && description.Id == receivedPrefix.Id && description.Position.Index >= minimumPosition.Index)
                    return description;
                Close(peer, group);
            }
            ISnapshotReader? newReader = source?.Open(group, minimumPosition);
            if (newReader is not null)
                _openSnapshots.Add((peer, group), (newReader, timeProvider.GetTimestamp()));
            return newReader?.Description;
        }
    }

    /// <summary>Reads from a snapshot. Returns null if it is no longer open.</summary>
    public int? Read(NodeId peer, GroupId group, long snapshotId, long offset, Span<byte> destination)
    {
        lock (_lock)
        {
            if (!_openSnapshots.TryGetValue((peer, group), out (ISnapshotReader Reader, long UsedAt) entry)
                || entry.Reader.Description.Id != snapshotId)
                return null;
            _openSnapshots[(peer, group)] = (entry.Reader, timeProvider.GetTimestamp());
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

    private void CloseIdleSnapshots()
    {
        foreach (((NodeId peer, GroupId group), (_, long usedAt)) in _openSnapshots.ToList())
        {
            if (timeProvider.GetElapsedTime(usedAt) >= IdleTimeout)
                Close(peer, group);
        }
    }
}
