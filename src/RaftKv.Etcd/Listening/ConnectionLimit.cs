using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Enforces <see cref="EtcdApiOptions.ConnectionsMax"/> across all ports. At the limit, the oldest connection that has sent nothing is closed. If
/// there is no such connection, the new one is closed.
/// </summary>
internal sealed class ConnectionLimit(IOptions<EtcdApiOptions> options, ILogger<ConnectionLimit> logger, TimeProvider time)
{
    // Each port accepts this many connections regardless of the limit, so that probes on a separate port still get through.
    private const int OwnMax = 16;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, (object Port, LinkedListNode<ConnectionContext> Silent)> _open = [];
    private readonly Dictionary<object, int> _counts = [];
    private readonly LinkedList<ConnectionContext> _silent = [];
    private long? _warnedAt;

    /// <summary>Counts a connection until it is closed.</summary>
    /// <returns>The connection to close, which may be the new one, or null if the limit is not exceeded.</returns>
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

    /// <summary>Records that a client has sent its first bytes.</summary>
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
