using System.Diagnostics;
using Grpc.Core;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Traces calls, with the names and attributes that OpenTelemetry has for gRPC.</summary>
internal static class GrpcCallTracer
{
    private static readonly GuardedActivitySource Source = new("RaftKv.Etcd");

    /// <summary>Starts a call's span as part of the client's trace. Returns null if there is no listener.</summary>
    public static GuardedActivity? StartSpan(ServerCallContext context)
    {
        if (!Source.HasListeners)
            return null;
        ActivityContext parent = default;
        // If ASP.NET Core traces requests, the current activity already belongs to the client's trace.
        if (GuardedActivity.Current is null)
            ActivityContext.TryParse(context.GetHeader("traceparent"), context.GetHeader("tracestate"), isRemote: true, out parent);
        GuardedActivity? span = Source.Start(context.Method[1..], ActivityKind.Server, parent);
        if (span is { Activity.IsAllDataRequested: true } && context.Method.Split('/') is [_, var service, var method])
            span.SetTag("rpc.system", "grpc").SetTag("rpc.service", service).SetTag("rpc.method", method);
        return span;
    }

    public static void EndSpan(GuardedActivity? span, StatusCode code)
    {
        // The other codes are client errors, which do not mark a server span as failed.
        if (code is StatusCode.Unknown or StatusCode.DeadlineExceeded or StatusCode.Unimplemented or StatusCode.Internal or StatusCode.Unavailable
            or StatusCode.DataLoss)
            span?.Activity.SetStatus(ActivityStatusCode.Error);
        span?.SetTag("rpc.grpc.status_code", (int)code).Dispose();
    }
}
