using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv;

/// <summary>Inspects the authorization that an application has configured for its endpoints.</summary>
internal static class EndpointAuthorizationInspector
{
    /// <summary>Whether a request is from an authenticated user, on an endpoint that requires authorization.</summary>
    public static bool IsAuthorized(HttpContext context) =>
        context.User.Identity is { IsAuthenticated: true } && context.GetEndpoint() is { } endpoint
        && !AllowsAnonymous(endpoint) && RequiresAuthorization(endpoint, context.RequestServices);

    /// <summary>
    /// Whether an endpoint with the given metadata marker neither requires authorization nor explicitly allows anonymous access. Always false in
    /// Development. Call it after the application has started.
    /// </summary>
    public static bool HasUnprotectedEndpoint(IServiceProvider services, object marker) =>
        services.GetService<IHostEnvironment>()?.IsDevelopment() != true
        && services.GetRequiredService<EndpointDataSource>().Endpoints.Any(
            endpoint => endpoint.Metadata.Contains(marker) && !AllowsAnonymous(endpoint) && !RequiresAuthorization(endpoint, services));

    private static bool AllowsAnonymous(Endpoint endpoint) => endpoint.Metadata.GetMetadata<IAllowAnonymous>() is not null;

    private static bool RequiresAuthorization(Endpoint endpoint, IServiceProvider services) =>
        endpoint.Metadata.Any(static item => item is IAuthorizeData or AuthorizationPolicy or IAuthorizationRequirementData)
        || services.GetService<IOptions<AuthorizationOptions>>()?.Value.FallbackPolicy is not null;
}
