using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Tests.Support;

/// <summary>Signs in the user who is named by the header that has the scheme's name. That name is also the user's role.</summary>
internal sealed class HeaderScheme : IAuthenticationHandler
{
    private (string Name, HttpContext Http) _request;

    public Task InitializeAsync(AuthenticationScheme scheme, HttpContext context) => Task.FromResult(_request = (scheme.Name, context));

    public Task<AuthenticateResult> AuthenticateAsync() => Task.FromResult(_request.Http.Request.Headers[_request.Name] is [{ } user]
        ? AuthenticateResult.Success(new(
            new ClaimsPrincipal(new ClaimsIdentity([new(ClaimTypes.Name, user), new(ClaimTypes.Role, _request.Name)], _request.Name)), _request.Name))
        : AuthenticateResult.NoResult());

    public Task ChallengeAsync(AuthenticationProperties? properties) => Results.Unauthorized().ExecuteAsync(_request.Http);

    public Task ForbidAsync(AuthenticationProperties? properties) => Results.StatusCode(403).ExecuteAsync(_request.Http);
}
