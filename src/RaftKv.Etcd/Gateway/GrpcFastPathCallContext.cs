using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>The context of a gRPC call that is served without the gRPC library. Services read its headers from the request.</summary>
internal sealed class GrpcFastPathCallContext(HttpContext http, string method, DateTime deadline, CancellationToken cancellationToken)
    : ServerCallContext
{
    public HttpContext HttpContext => http;

    protected override string MethodCore => method;

    protected override string HostCore => http.Request.Host.Value ?? "";

    protected override string PeerCore => http.Connection.RemoteIpAddress is { } address
        ? $"{(address.AddressFamily == AddressFamily.InterNetworkV6 ? "ipv6" : "ipv4")}:{new IPEndPoint(address, http.Connection.RemotePort)}"
        : "unknown";

    protected override DateTime DeadlineCore => deadline;

    protected override CancellationToken CancellationTokenCore => cancellationToken;

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override Metadata RequestHeadersCore => throw CreateNotSupportedError();

    protected override Metadata ResponseTrailersCore => throw CreateNotSupportedError();

    protected override AuthContext AuthContextCore => throw CreateNotSupportedError();

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => throw CreateNotSupportedError();

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) => throw CreateNotSupportedError();

    private static NotSupportedException CreateNotSupportedError() => new(
        "This ServerCallContext member is not supported, because the call bypasses the gRPC pipeline. Use the HTTP request and response.");
}
