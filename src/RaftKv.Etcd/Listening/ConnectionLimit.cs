using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Keeps the connections of all ports within <see cref="EtcdApiOptions.ConnectionsMax"/>. At the limit the oldest one that has not said anything
/// makes room; if there is none, the new one is closed.
/// </summary>
internal sealed class ConnectionLimit(IOptions<EtcdApiOptions> options, ILogger<ConnectionLimit> logger, TimeProvider time)
{
    // Each port may have so many whatever the others have, so that probes get through at theirs.
    private const int OwnMax = 16;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, (object Port, LinkedListNode<ConnectionContext> Silent)> _open = [];
    private readonly Dictionary<object, int> _counts = [];
    private readonly LinkedList<ConnectionContext> _silent = [];
    private long? _warnedAt;

    /// <summary>Counts a connection until it is closed.</summary>
    /// <returns>The one to close for it, which may be itself; null when there is room.</returns>
    public ConnectionContext? Admit(ConnectionContext connection, object port)
    {
        ConnectionContext? surplus = null;
        lock (_lock)
        {
            _open.Add(connection, (port, _silent.AddLast(connection)));
            int own = _counts[port] = _counts.GetValueOrDefault(port) + 1;
            if (_open.Count > options.Value.ConnectionsMax && own > OwnMax)
                Forget(surplus = _silent.First!.Value);
            if (surplus is not null && (_warnedAt is not { } last || time.GetElapsedTime(last) > WarningInterval))
            {
                _warnedAt = time.GetTimestamp();
                ApiLog.ConnectionsLimited(logger, options.Value.ConnectionsMax);
            }
        }
        connection.ConnectionClosed.Register(() =>
        {
            lock (_lock)
                Forget(connection);
        });
        return surplus;
    }

    /// <summary>Notes that a client has begun to speak.</summary>
    public void Heard(ConnectionContext connection)
    {
        lock (_lock)
        {
            if (_open.TryGetValue(connection, out (object Port, LinkedListNode<ConnectionContext> Silent) known) && known.Silent.List is not null)
                _silent.Remove(known.Silent);
        }
    }

    private void Forget(ConnectionContext connection)
    {
        if (!_open.Remove(connection, out (object Port, LinkedListNode<ConnectionContext> Silent) known))
            return;
        _counts[known.Port]--;
        if (known.Silent.List is not null)
            _silent.Remove(known.Silent);
    }
}
