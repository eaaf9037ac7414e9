using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Cli;

/// <summary>Keeps the ports for metrics to what they are for: they often have no TLS, and anybody may reach them.</summary>
internal static class MetricsPorts
{
    private static readonly PathString[] Open = ["/metrics", "/health", "/livez", "/readyz"];

    public static void Restrict(WebApplication app, int[] ports)
    {
        if (ports.Length == 0)
            return;
        app.Use((context, next) =>
        {
            if (!ports.Contains(context.Connection.LocalPort) || Open.Any(path => context.Request.Path.StartsWithSegments(path)))
                return next(context);
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return context.Response.WriteAsync("404 page not found\n");
        });
    }
}
