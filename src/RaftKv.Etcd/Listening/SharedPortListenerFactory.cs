using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Hosting;

namespace RaftKv.Etcd.Listening;

/// <summary>Binds an address once for all protocols that are served there.</summary>
internal sealed class SharedPortListenerFactory(
    IOptions<SocketTransportOptions> options, ILoggerFactory loggers, ConnectionLimit connectionLimit, IOptionsMonitor<RaftKvOptions> storeOptions)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly SocketTransportFactory _socketTransport = new(options, new GuardedLoggerFactory(loggers));
    private readonly List<SharedPortListener> _listeners = [];

    /// <summary>
    /// Returns the endpoint on which Kestrel listens for a protocol. Adding a protocol twice at one address makes binding fail with "address in use".
    /// </summary>
    public SharedPortEndPoint AddEndPoint(EndPoint address, ConnectionProtocol protocol)
    {
        bool isEphemeralPort = address is IPEndPoint { Port: 0 };
        SharedPortListener? listener = _listeners.FindLast(listener => listener.Address.Equals(address) && !listener.Serves(protocol));
        if (listener is null || (isEphemeralPort && protocol != ConnectionProtocol.Http2))
            _listeners.Add(listener = new SharedPortListener(address, connectionLimit));
        listener.AddProtocol(protocol);
        return new SharedPortEndPoint(listener, protocol);
    }

    public bool CanBind(EndPoint endpoint) => endpoint is SharedPortEndPoint;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        SharedPortEndPoint sharedEndPoint = (SharedPortEndPoint)endpoint;
        IConnectionListenerFactory transport = storeOptions.CurrentValue.InMemory
            ? new OptionalPortTransport(_socketTransport, GuardedLogger.Create(loggers, typeof(OptionalPortTransport).FullName!))
            : _socketTransport;
        return sharedEndPoint.Listener.BindAsync(transport, sharedEndPoint.Protocol, cancellationToken);
    }
}
