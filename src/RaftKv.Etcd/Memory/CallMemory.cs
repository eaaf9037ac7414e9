using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Memory;

/// <summary>What requests and answers have in common where memory is concerned.</summary>
internal static class CallMemory
{
    /// <summary>A message up to this size fits the buffers that its connection has anyway, and is not counted.</summary>
    public const int SmallBytes = 16 * 1024;

    private static readonly TimeSpan PatienceMax = TimeSpan.FromSeconds(10);

    /// <summary>How long a call waits for memory. Less than its client does, who is so told that nothing has happened.</summary>
    public static TimeSpan Patience(HttpContext http) => Patience(GatewayContext.Timeout(http.Request.Headers));

    /// <inheritdoc cref="Patience(HttpContext)"/>
    public static TimeSpan Patience(TimeSpan? timeout) => timeout * 0.75 is { } most && most < PatienceMax ? most : PatienceMax;
}
