using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// Ends a call that can no longer get a status. A gRPC client derives the status from the HTTP/2 error code, and <see cref="HttpContext.Abort"/>
/// would make it report <c>Internal</c>.
/// </summary>
internal static class StreamReset
{
    private const int RefusedStreamCode = 0x7;
    private const int CancelCode = 0x8;
    private const int EnhanceYourCalmCode = 0xB;

    /// <summary>The client reports <c>DeadlineExceeded</c> if its deadline has passed, and otherwise <c>Cancelled</c>.</summary>
    public static void ResetAsCanceled(this HttpContext http) => Reset(http, CancelCode);

    /// <summary>For a client that has stopped sending or reading. It reports <c>ResourceExhausted</c>.</summary>
    public static void ResetAsStalled(this HttpContext http) => Reset(http, EnhanceYourCalmCode);

    /// <summary>The client reports <c>Unavailable</c>, and may repeat the call. So the call must have had no effect.</summary>
    public static void ResetAsUnavailable(this HttpContext http) => Reset(http, RefusedStreamCode);

    private static void Reset(HttpContext http, int errorCode)
    {
        if (HttpProtocol.IsHttp2(http.Request.Protocol) && http.Features.Get<IHttpResetFeature>() is { } resetFeature)
            resetFeature.Reset(errorCode);
        else
            http.Abort();
    }
}
