using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The open snapshots, at most one for each member and group. An unused snapshot is closed after a timeout.</summary>
/// <remarks>All groups and the timers' thread share the lock, so it is never held while a snapshot is opened or a read is awaited.</remarks>
internal sealed class SnapshotSessionRegistry(ISnapshotSource source, TcpTransportOptions options) : IDisposable
{
    private readonly object _gate = new();
    private readonly SortedList<(NodeId Peer, GroupId Group), SnapshotSessionEntry> _slots = [];

    /// <summary>
    /// Returns the snapshot that a member has begun to fetch or that is being opened for it, or else opens the newest. Returns null if there is none.
    /// The caller owns it until another connection of the same member requests it.
    /// </summary>
    /// <exception cref="SnapshotRefusedException">Too many snapshots are in use, or a later connection has taken over.</exception>
    public SnapshotSession? Open(NodeId peer, SnapshotRequest request, object owner)
    {
        (NodeId, GroupId) key = (peer, request.Group);
        SnapshotSessionEntry slot = new(options.Clock.GetTimestamp()) { Owner = owner };
        SnapshotSessionEntry? previous;
        lock (_gate)
        {
            if (_slots.TryGetValue(key, out previous) && TakeOver(previous, request, owner) is { } existing)
                return existing;
            if (previous is null)
                EnsureCapacity(slot);
            _slots[key] = slot;
        }
        try
        {
            previous?.Dispose();
            return source.Open(request.Group, request.MinimumPosition) is { } reader ? AttachSession(slot, new SnapshotSession(reader), owner) : null;
        }
        finally
        {
            lock (_gate)
            {
                // After a failure, a connection that waits for this slot replaces it.
                if (slot.Session is null && slot.Owner == owner)
                    _slots.Remove(key);
                slot.IsOpening = false;
                Monitor.PulseAll(_gate);
            }
        }
    }

    /// <summary>Keeps a snapshot open for a while after its connection has broken, unless another connection has taken it over.</summary>
    public void KeepForResume(NodeId peer, GroupId group, object owner)
    {
        lock (_gate)
        {
            if (!_slots.TryGetValue((peer, group), out SnapshotSessionEntry? slot) || slot.Owner != owner)
                return;
            slot.Owner = null;
            slot.ExpiryTimer?.Dispose();
            slot.ExpiryTimer = options.Clock.CreateTimer(_ => Expire((peer, group), slot), null, options.SnapshotKeepTime, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Closes a snapshot whose transfer has ended.</summary>
    public void Close(NodeId peer, GroupId group, object owner)
    {
        lock (_gate)
        {
            if (_slots.TryGetValue((peer, group), out SnapshotSessionEntry? slot) && slot.Owner == owner)
                Remove((peer, group), slot);
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            foreach (SnapshotSessionEntry slot in _slots.Values)
                slot.Dispose();
            _slots.Clear();
        }
    }

    private static void RequireOwner(SnapshotSessionEntry slot, object owner)
    {
        if (slot.Owner != owner)
            throw new SnapshotRefusedException("another connection replaced this one");
    }

    // Returns the slot's snapshot if it suits the request. Only the latest connection waits for an opening, so a hung one collects no threads.
    private SnapshotSession? TakeOver(SnapshotSessionEntry slot, SnapshotRequest request, object owner)
    {
        bool isNew = slot.IsOpening;
        slot.ExpiryTimer?.Dispose();
        slot.Owner = owner;
        Monitor.PulseAll(_gate);
        while (slot.IsOpening && slot.Owner == owner)
            Monitor.Wait(_gate);
        RequireOwner(slot, owner);
        slot.Session?.TakeOver(owner);
        return slot.Session is { Description: var existing } session && existing.Position >= request.MinimumPosition
            && (isNew || (request.ReceivedPrefix.Bytes > 0 && existing.Id == request.ReceivedPrefix.Id)) ? session : null;
    }

    private SnapshotSession AttachSession(SnapshotSessionEntry slot, SnapshotSession session, object owner)
    {
        lock (_gate)
        {
            try
            {
                EnsureCapacity(slot);
            }
            catch
            {
                session.Dispose();
                throw;
            }
            slot.Session = session;
            RequireOwner(slot, owner);
            session.TakeOver(owner);
            return session;
        }
    }

    private void Expire((NodeId Peer, GroupId Group) key, SnapshotSessionEntry slot)
    {
        lock (_gate)
        {
            if (slot.Owner is null && _slots.TryGetValue(key, out SnapshotSessionEntry? current) && current == slot)
                Remove(key, slot);
        }
    }

    // At the limit, evicts a snapshot that is only waiting for its member to reconnect. A snapshot that is slow to open does not count until it is
    // open, because a few of them would otherwise stop the transfers of all groups.
    private void EnsureCapacity(SnapshotSessionEntry newSlot)
    {
        bool CountsTowardLimit(SnapshotSessionEntry slot) =>
            slot != newSlot && (slot.Session is not null || options.Clock.GetElapsedTime(slot.BegunAt) < options.SilenceTimeout);
        if (_slots.Values.Count(CountsTowardLimit) < options.SnapshotStreamsMax)
            return;
        foreach (((NodeId, GroupId) key, SnapshotSessionEntry slot) in _slots)
        {
            if (slot.Owner is null)
            {
                Remove(key, slot);
                return;
            }
        }
        throw new SnapshotRefusedException($"{options.SnapshotStreamsMax} snapshots are already being sent");
    }

    private void Remove((NodeId Peer, GroupId Group) key, SnapshotSessionEntry slot)
    {
        _slots.Remove(key);
        slot.Dispose();
    }

    private sealed class SnapshotSessionEntry(long begunAt) : IDisposable
    {
        public long BegunAt => begunAt;

        public bool IsOpening { get; set; } = true;

        public SnapshotSession? Session { get; set; }

        public object? Owner { get; set; }

        public ITimer? ExpiryTimer { get; set; }

        public void Dispose()
        {
            ExpiryTimer?.Dispose();
            Session?.Dispose();
        }
    }
}
