using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace RaftKv.Etcd.Listening;

/// <summary>Binds ports, and skips those that are in use. Parallel tests start several copies of an application with the same address.</summary>
internal sealed class OptionalPortTransport(IConnectionListenerFactory socketTransport, ILogger logger) : IConnectionListenerFactory
{
    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            return await socketTransport.BindAsync(endpoint, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is AddressInUseException or SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse })
        {
            // Linux lets two sockets bind a port until one listens. Then listening fails, and Kestrel translates only the error of binding.
            ApiLog.PortSkipped(logger, endpoint);
            return new UnboundListener(endpoint);
        }
    }

    private sealed class UnboundListener(EndPoint endpoint) : IConnectionListener
    {
        public EndPoint EndPoint => endpoint;

        // Null tells the caller that no connection will follow.
        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) => default;

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => default;

        public ValueTask DisposeAsync() => default;
    }
}
