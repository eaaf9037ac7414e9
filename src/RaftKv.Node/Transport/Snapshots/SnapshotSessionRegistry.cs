using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The open snapshots, at most one for each member and group. An unused snapshot is closed after a timeout.</summary>
/// <remarks>All groups and the timers' thread share the lock, so it is never held while a snapshot is opened or a read is awaited.</remarks>
internal sealed class SnapshotSessionRegistry(ISnapshotSource source, TcpTransportOptions options) : IDisposable
{
    private readonly object _gate = new();
    private readonly SortedList<(NodeId Peer, GroupId Group), SnapshotSessionEntry> _entries = [];

    /// <summary>
    /// Returns the snapshot that a member has begun to fetch or that is being opened for it, or else opens the newest. Returns null if there is none.
    /// The caller owns it until another connection of the same member requests it.
    /// </summary>
    /// <exception cref="SnapshotRefusedException">Too many snapshots are in use, or a later connection has taken over.</exception>
    public SnapshotSendSession? ResumeOrOpen(NodeId peer, SnapshotRequest request, object connection)
    {
        (NodeId, GroupId) key = (peer, request.Group);
        SnapshotSessionEntry entry = new(options.Clock.GetTimestamp()) { OwningConnection = connection };
        SnapshotSessionEntry? previousEntry;
        lock (_gate)
        {
            if (_entries.TryGetValue(key, out previousEntry) && TryReuseSession(previousEntry, request, connection) is { } existingSession)
                return existingSession;
            if (previousEntry is null)
                EvictIdleSessionIfAtLimit(entry);
            _entries[key] = entry;
        }
        try
        {
            previousEntry?.Dispose();
            return source.Open(request.Group, request.MinimumPosition) is { } reader
                ? AttachSession(entry, new SnapshotSendSession(reader), connection)
                : null;
        }
        finally
        {
            lock (_gate)
            {
                // After a failure, a connection that waits for this slot replaces it.
                if (entry.Session is null && entry.OwningConnection == connection)
                    _entries.Remove(key);
                entry.IsOpening = false;
                Monitor.PulseAll(_gate);
            }
        }
    }

    /// <summary>Keeps a snapshot open for a while after its connection has broken, unless another connection has taken it over.</summary>
    public void KeepForResume(NodeId peer, GroupId group, object connection)
    {
        lock (_gate)
        {
            if (!_entries.TryGetValue((peer, group), out SnapshotSessionEntry? entry) || entry.OwningConnection != connection)
                return;
            entry.OwningConnection = null;
            entry.ExpiryTimer?.Dispose();
            entry.ExpiryTimer = options.Clock.CreateTimer(
                _ => ExpireIfUnused((peer, group), entry), null, options.SnapshotKeepTime, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Closes a snapshot whose transfer has ended.</summary>
    public void CloseSession(NodeId peer, GroupId group, object connection)
    {
        lock (_gate)
        {
            if (_entries.TryGetValue((peer, group), out SnapshotSessionEntry? entry) && entry.OwningConnection == connection)
                Remove((peer, group), entry);
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            foreach (SnapshotSessionEntry entry in _entries.Values)
                entry.Dispose();
            _entries.Clear();
        }
    }

    private static void RequireOwner(SnapshotSessionEntry entry, object connection)
    {
        if (entry.OwningConnection != connection)
            throw new SnapshotRefusedException("another connection replaced this one");
    }

    // Returns the slot's snapshot if it suits the request. Only the latest connection waits for an opening, so a hung one collects no threads.
    private SnapshotSendSession? TryReuseSession(SnapshotSessionEntry entry, SnapshotRequest request, object connection)
    {
        bool wasOpening = entry.IsOpening;
        entry.ExpiryTimer?.Dispose();
        entry.OwningConnection = connection;
        Monitor.PulseAll(_gate);
        while (entry.IsOpening && entry.OwningConnection == connection)
            Monitor.Wait(_gate);
        RequireOwner(entry, connection);
        entry.Session?.ChangeOwner(connection);
        return entry.Session is { Description: var existingSnapshot } session && existingSnapshot.Position >= request.MinimumPosition
            && (wasOpening || (request.ReceivedPrefix.Bytes > 0 && existingSnapshot.Id == request.ReceivedPrefix.Id)) ? session : null;
    }

    private SnapshotSendSession AttachSession(SnapshotSessionEntry entry, SnapshotSendSession session, object connection)
    {
        lock (_gate)
        {
            try
            {
                EvictIdleSessionIfAtLimit(entry);
            }
            catch
            {
                session.Dispose();
                throw;
            }
            entry.Session = session;
            RequireOwner(entry, connection);
            session.ChangeOwner(connection);
            return session;
        }
    }

    private void ExpireIfUnused((NodeId Peer, GroupId Group) key, SnapshotSessionEntry entry)
    {
        lock (_gate)
        {
            if (entry.OwningConnection is null && _entries.TryGetValue(key, out SnapshotSessionEntry? currentEntry) && currentEntry == entry)
                Remove(key, entry);
        }
    }

    // At the limit, evicts a snapshot that is only waiting for its member to reconnect. A snapshot that is slow to open does not count until it is
    // open, because a few of them would otherwise stop the transfers of all groups.
    private void EvictIdleSessionIfAtLimit(SnapshotSessionEntry newEntry)
    {
        bool CountsTowardLimit(SnapshotSessionEntry entry) =>
            entry != newEntry && (entry.Session is not null || options.Clock.GetElapsedTime(entry.CreatedAt) < options.SilenceTimeout);
        if (_entries.Values.Count(CountsTowardLimit) < options.SnapshotStreamsMax)
            return;
        foreach (((NodeId, GroupId) key, SnapshotSessionEntry entry) in _entries)
        {
            if (entry.OwningConnection is null)
            {
                Remove(key, entry);
                return;
            }
        }
        throw new SnapshotRefusedException($"{options.SnapshotStreamsMax} snapshots are already being sent");
    }

    private void Remove((NodeId Peer, GroupId Group) key, SnapshotSessionEntry entry)
    {
        _entries.Remove(key);
        entry.Dispose();
    }

    private sealed class SnapshotSessionEntry(long createdAt) : IDisposable
    {
        public long CreatedAt => createdAt;

        public bool IsOpening { get; set; } = true;

        public SnapshotSendSession? Session { get; set; }

        public object? OwningConnection { get; set; }

        public ITimer? ExpiryTimer { get; set; }

        public void Dispose()
        {
            ExpiryTimer?.Dispose();
            Session?.Dispose();
        }
    }
}
