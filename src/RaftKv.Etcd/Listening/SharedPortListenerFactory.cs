using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftKv.Etcd.Listening;

/// <summary>Binds an address once for all protocols that are served there.</summary>
internal sealed class SharedPortListenerFactory(IOptions<SocketTransportOptions> options, ILoggerFactory loggers, ConnectionLimit limit)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly SocketTransportFactory _sockets = new(options, loggers);
    private readonly List<SharedPortListener> _ports = [];

    /// <summary>
    /// Returns the endpoint on which Kestrel listens for a protocol. Adding a protocol twice at one address makes binding fail with "address in use".
    /// </summary>
    public SharedPortEndPoint Add(EndPoint address, PortProtocol protocol)
    {
        bool isAnyPort = address is IPEndPoint { Port: 0 };
        SharedPortListener? port = _ports.FindLast(port => port.Address.Equals(address) && !port.Serves(protocol));
        if (port is null || (isAnyPort && protocol != PortProtocol.Http2))
            _ports.Add(port = new SharedPortListener(address, limit));
        port.Add(protocol);
        return new SharedPortEndPoint(port, protocol);
    }

    public bool CanBind(EndPoint endpoint) => endpoint is SharedPortEndPoint;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        SharedPortEndPoint shared = (SharedPortEndPoint)endpoint;
        return shared.Port.BindAsync(_sockets, shared.Protocol, cancellationToken);
    }
}
