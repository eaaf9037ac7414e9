using Grpc.Core;

namespace RaftKv.Client.Connections;

/// <summary>Creates the channel to an endpoint.</summary>
/// <param name="address">The endpoint.</param>
/// <param name="onClosed">Called whenever a network connection of the channel closes.</param>
internal delegate IGrpcChannel ChannelFactory(Uri address, Action onClosed);

/// <summary>Carries gRPC calls to one endpoint. It never retries a call.</summary>
internal interface IGrpcChannel : IDisposable
{
    /// <summary>A member adds this header to its response to a probe while authentication is on.</summary>
    const string AuthHeaderName = "raftkv-auth";

    /// <summary>The largest response for a page of an enumeration, unless the page has only one key.</summary>
    const int PageBytesMax = 16 * 1024 * 1024;

    CallInvoker Invoker { get; }

    /// <summary>Like <see cref="Invoker"/>, but it refuses a response above <see cref="PageBytesMax"/> before it has received it.</summary>
    CallInvoker PageInvoker => Invoker;

    /// <summary>Whether the response to the last probe had <see cref="AuthHeaderName"/>.</summary>
    bool HasReportedAuth => false;

    /// <summary>Sends a request that changes nothing, and returns at any response.</summary>
    /// <exception cref="HttpRequestException">The server cannot be reached.</exception>
    Task ProbeAsync(CancellationToken cancellationToken);

    /// <summary>Resolves the address again, and sends later calls over a new connection. Calls in progress keep theirs.</summary>
    void Reconnect();
}
