using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Http;

/// <summary>
/// Responds to probes while the store is not open. The member is live, because a restart would only begin a restore or takeover again. It is not
/// ready, whichever checks the probe excludes.
/// </summary>
internal static class StartupProbeResponder
{
    /// <summary>Why the member is not ready.</summary>
    public const string Reason = "the store is not open yet";

    public static Task ServeLivenessAsync(HttpContext context) => RespondAsync(context, hasPassed: true, "ok\n");

    public static Task ServeReadinessAsync(HttpContext context) => RespondAsync(context, hasPassed: false, $"[-]startup failed: {Reason}\n");

    // Manifests for etcd also use the serializable form as their liveness probe.
    public static Task ServeHealthAsync(HttpContext context) => context.Request.Query["serializable"] == "true"
        ? RespondAsync(context, hasPassed: true, """{"health":"true","reason":""}""")
        : RespondAsync(context, hasPassed: false, $$"""{"health":"false","reason":"{{Reason}}"}""");

    private static Task RespondAsync(HttpContext context, bool hasPassed, string text)
    {
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.StatusCode = hasPassed ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        return context.Response.WriteAsync(text);
    }
}
