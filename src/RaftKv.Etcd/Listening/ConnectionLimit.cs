using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Enforces <see cref="EtcdApiOptions.ConnectionsMax"/> across all ports. At the limit, the oldest connection that has sent nothing is closed. If
/// there is no such connection, the new one is closed.
/// </summary>
internal sealed class ConnectionLimit(IOptions<EtcdApiOptions> options, GuardedLogger<ConnectionLimit> logger, TimeProvider time)
{
    // Each port accepts this many connections regardless of the limit, so that probes on a separate port still get through.
    private const int GuaranteedConnectionsPerPort = 16;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, (object Port, LinkedListNode<ConnectionContext> IdleNode)> _openConnections = [];
    private readonly Dictionary<object, int> _countByPort = [];
    private readonly LinkedList<ConnectionContext> _idleConnections = [];
    private readonly LogRateLimiter _warningLimiter = new(WarningInterval);

    /// <summary>Counts a connection until it is closed.</summary>
    /// <returns>The connection to close, which may be the new one, or null if the limit is not exceeded.</returns>
    public ConnectionContext? AddAndPickConnectionToClose(ConnectionContext connection, object portListener)
    {
        ConnectionContext? evictedConnection = null;
        lock (_lock)
        {
            _openConnections.Add(connection, (portListener, _idleConnections.AddLast(connection)));
            int portConnectionCount = _countByPort[portListener] = _countByPort.GetValueOrDefault(portListener) + 1;
            if (_openConnections.Count > options.Value.ConnectionsMax && portConnectionCount > GuaranteedConnectionsPerPort)
                Remove(evictedConnection = _idleConnections.First!.Value);
            if (evictedConnection is not null && _warningLimiter.TryAcquire(time))
                ApiLog.ConnectionsLimited(logger, options.Value.ConnectionsMax);
        }
        connection.ConnectionClosed.Register(() =>
        {
            lock (_lock)
                Remove(connection);
        });
        return evictedConnection;
    }

    /// <summary>Records that a client has sent its first bytes.</summary>
    public void MarkFirstBytesReceived(ConnectionContext connection)
    {
        lock (_lock)
        {
            if (_openConnections.TryGetValue(connection, out (object Port, LinkedListNode<ConnectionContext> IdleNode) entry)
                && entry.IdleNode.List is not null)
                _idleConnections.Remove(entry.IdleNode);
        }
    }

    private void Remove(ConnectionContext connection)
    {
        if (!_openConnections.Remove(connection, out (object Port, LinkedListNode<ConnectionContext> IdleNode) entry))
            return;
        _countByPort[entry.Port]--;
        if (entry.IdleNode.List is not null)
            _idleConnections.Remove(entry.IdleNode);
    }
}
