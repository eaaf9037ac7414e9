using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>Reads a call's HTTP request and single headers. The gRPC library would first copy all headers, for every call.</summary>
internal static class CallContextHttpExtensions
{
    public static HttpContext ResolveHttpContext(this ServerCallContext context) => context switch
    {
        GrpcFastPathCallContext fastPath => fastPath.HttpContext,
        JsonGatewayCallContext gateway => gateway.HttpContext,
        _ => context.GetHttpContext(),
    };

    /// <summary>A header's value; null when the client did not send it.</summary>
    public static string? GetHeader(this ServerCallContext context, string name) => context is JsonGatewayCallContext
        ? context.RequestHeaders.GetValue(name)
        : context.ResolveHttpContext().Request.Headers.TryGetValue(name, out Microsoft.Extensions.Primitives.StringValues values) ? values[^1] : null;
}
