using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The open snapshots, at most one for each member and group. An unused snapshot is closed after a timeout.</summary>
internal sealed class SnapshotRegistry(ISnapshotSource source, int openMax, TimeSpan keepTime, TimeProvider time) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly SortedList<(NodeId Peer, GroupId Group), Slot> _places = [];

    /// <summary>
    /// Returns the snapshot that a member has begun to fetch, or opens the newest. Returns null if there is none. The caller owns it until another
    /// connection of the same member requests it.
    /// </summary>
    /// <exception cref="SnapshotRefusedException">The maximum number of snapshots is already in use.</exception>
    public SnapshotSession? Open(NodeId peer, SnapshotRequest request, object owner)
    {
        lock (_lock)
        {
            if (_places.TryGetValue((peer, request.Group), out Slot? place))
            {
                SnapshotSession kept = place.Session;
                if (request.Held.Bytes > 0 && kept.Description.Id == request.Held.Id && kept.Description.Position >= request.AtLeast)
                {
                    place.Expiry?.Dispose();
                    place.Owner = owner;
                    kept.TakeOver(owner);
                    return kept;
                }
                Remove((peer, request.Group), place);
            }
            MakeRoom();
            ISnapshotReader? opened = source.Open(request.Group, request.AtLeast);
            if (opened is null)
                return null;
            SnapshotSession session = new(opened);
            session.TakeOver(owner);
            _places.Add((peer, request.Group), new Slot(session, owner));
            return session;
        }
    }

    /// <summary>Keeps a snapshot open for a while after its connection has broken, unless another connection has taken it over.</summary>
    public void Keep(NodeId peer, GroupId group, object owner)
    {
        lock (_lock)
        {
            if (!_places.TryGetValue((peer, group), out Slot? place) || place.Owner != owner)
                return;
            place.Owner = null;
            place.Expiry?.Dispose();
            place.Expiry = time.CreateTimer(_ => Expire((peer, group), place), null, keepTime, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Closes a snapshot whose transfer has ended.</summary>
    public void Close(NodeId peer, GroupId group, object owner)
    {
        lock (_lock)
        {
            if (_places.TryGetValue((peer, group), out Slot? place) && place.Owner == owner)
                Remove((peer, group), place);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (Slot place in _places.Values)
                place.Dispose();
            _places.Clear();
        }
    }

    private void Expire((NodeId Peer, GroupId Group) key, Slot place)
    {
        lock (_lock)
        {
            if (place.Owner is null && _places.TryGetValue(key, out Slot? present) && present == place)
                Remove(key, place);
        }
    }

    // At the limit, evict a snapshot that is only waiting for its member to reconnect.
    private void MakeRoom()
    {
        if (_places.Count < openMax)
            return;
        foreach (((NodeId, GroupId) key, Slot place) in _places)
        {
            if (place.Owner is null)
            {
                Remove(key, place);
                return;
            }
        }
        throw new SnapshotRefusedException($"{openMax} snapshots are already being sent");
    }

    private void Remove((NodeId Peer, GroupId Group) key, Slot place)
    {
        _places.Remove(key);
        place.Dispose();
    }

    private sealed class Slot(SnapshotSession session, object? owner) : IDisposable
    {
        public SnapshotSession Session { get; } = session;

        public object? Owner { get; set; } = owner;

        public ITimer? Expiry { get; set; }

        public void Dispose()
        {
            Expiry?.Dispose();
            Session.Dispose();
        }
    }
}
