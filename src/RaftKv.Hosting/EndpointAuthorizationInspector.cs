using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Policy;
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

    /// <summary>Whether an item of an endpoint's metadata says who is admitted. Any other leaves that to the default policy.</summary>
    public static bool NamesUsers(object metadata) => metadata is AuthorizationPolicy or IAuthorizationRequirementData
        || (metadata is IAuthorizeData data && !(string.IsNullOrWhiteSpace(data.Policy) && string.IsNullOrWhiteSpace(data.Roles)));

    /// <summary>Runs the steps of ASP.NET Core's authorization middleware, without rejecting the request.</summary>
    /// <remarks>If the policy is satisfied, the user of its schemes becomes the request's user, whom the audit trail then names.</remarks>
    public static async Task<bool> SatisfiesAsync(HttpContext context, AuthorizationPolicy policy)
    {
        IPolicyEvaluator evaluator = context.RequestServices.GetRequiredService<IPolicyEvaluator>();
        ClaimsPrincipal previousUser = context.User;
        AuthenticateResult authentication = await evaluator.AuthenticateAsync(policy, context).ConfigureAwait(false);
        bool isSatisfied = (await evaluator.AuthorizeAsync(policy, authentication, context, context).ConfigureAwait(false)).Succeeded;
        if (!isSatisfied)
            context.User = previousUser;
        return isSatisfied;
    }

    private static bool HasFallbackPolicy(IServiceProvider services) =>
        services.GetService<IOptions<AuthorizationOptions>>()?.Value.FallbackPolicy is not null;

    private static bool IsRequirement(object metadata) => metadata is IAuthorizeData or AuthorizationPolicy or IAuthorizationRequirementData;
}
