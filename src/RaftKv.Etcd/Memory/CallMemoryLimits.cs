using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Memory;

/// <summary>The memory rules that requests and responses share.</summary>
internal static class CallMemoryLimits
{
    /// <summary>A message up to this size fits in the connection's existing buffers, so it needs no reservation.</summary>
    public const int SmallMessageBytesMax = 16 * 1024;

    private static readonly TimeSpan ReservationTimeoutMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a call waits for memory. This is shorter than the client's timeout, so that the client learns that the request did not run.
    /// </summary>
    public static TimeSpan ReservationTimeoutFor(HttpContext http) =>
        ReservationTimeoutFor(JsonGatewayCallContext.ParseGrpcTimeoutHeader(http.Request.Headers));

    /// <inheritdoc cref="ReservationTimeoutFor(HttpContext)"/>
    public static TimeSpan ReservationTimeoutFor(TimeSpan? timeout) =>
        timeout * 0.75 is { } limit && limit < ReservationTimeoutMax ? limit : ReservationTimeoutMax;
}
