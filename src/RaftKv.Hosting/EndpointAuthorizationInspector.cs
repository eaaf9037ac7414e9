using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftKv;

/// <summary>Inspects the authorization that an application has configured for its endpoints.</summary>
internal static class EndpointAuthorizationInspector
{
    /// <summary>Whether a request is from an authenticated user, on an endpoint that requires authorization.</summary>
    public static bool IsAuthorized(HttpContext context) =>
        context.User.Identity is { IsAuthenticated: true } && context.GetEndpoint() is { } endpoint
        && endpoint.Metadata.GetMetadata<IAllowAnonymous>() is null
        && (endpoint.Metadata.Any(IsRequirement) || HasFallbackPolicy(context.RequestServices));

    /// <summary>Whether the application has a policy for the endpoints that have none of their own.</summary>
    public static bool HasFallbackPolicy(IServiceProvider services) =>
        services.GetService<IOptions<AuthorizationOptions>>()?.Value.FallbackPolicy is not null;

    /// <summary>Whether an item of an endpoint's metadata makes the authorization middleware evaluate a policy.</summary>
    public static bool IsRequirement(object metadata) => metadata is IAuthorizeData or AuthorizationPolicy or IAuthorizationRequirementData;
}
