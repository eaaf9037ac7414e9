using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>Reads a call's HTTP request and single headers. The gRPC library would first copy all headers, for every call.</summary>
internal static class CallHeaders
{
    public static HttpContext Http(this ServerCallContext context) => context switch
    {
        DirectContext direct => direct.Http,
        GatewayContext gateway => gateway.Http,
        _ => context.GetHttpContext(),
    };

    /// <summary>A header's value; null when the client did not send it.</summary>
    public static string? Header(this ServerCallContext context, string name) => context is GatewayContext
        ? context.RequestHeaders.GetValue(name)
        : context.Http().Request.Headers.TryGetValue(name, out Microsoft.Extensions.Primitives.StringValues values) ? values[^1] : null;
}
