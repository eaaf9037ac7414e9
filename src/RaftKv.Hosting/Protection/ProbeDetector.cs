using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Protection;

/// <summary>Recognizes health probes before routing has run.</summary>
internal sealed class ProbeDetector(IServiceProvider services)
{
    private volatile string[]? _paths;

    /// <summary>Compares the end of the path, because a path base has not been removed yet.</summary>
    public bool IsProbe(HttpRequest request)
    {
        string path = Normalize(request.Path.Value);
        return request.Headers.UserAgent.ToString().StartsWith("kube-probe/", StringComparison.Ordinal)
            || Array.Exists(_paths ??= ListPaths(), probe => path.EndsWith(probe, StringComparison.OrdinalIgnoreCase));
    }

    private static string Normalize(string? path) => $"/{path?.Trim('/')}";

    // ASP.NET Core has no public marker for MapHealthChecks.
    private static bool IsProbe(Endpoint endpoint) =>
        endpoint.DisplayName == "Health checks" || endpoint.Metadata.GetMetadata<IShortCircuitMetadata>() is not null;

    private string[] ListPaths() =>
    [
        .. (services.GetService<EndpointDataSource>()?.Endpoints ?? []).Where(IsProbe).OfType<RouteEndpoint>()
            .Select(static endpoint => Normalize(endpoint.RoutePattern.RawText)),
    ];
}
