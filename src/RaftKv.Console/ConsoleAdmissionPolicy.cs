using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;

namespace RaftKv.WebConsole;

/// <summary>Keeps the console closed until the application has chosen who may open it.</summary>
/// <remarks>
/// Add this object as the first metadata of the console's route group. What precedes it on an endpoint comes from an outer group. Like a fallback
/// policy, that was chosen for the application's own pages, which usually admit every customer.
/// </remarks>
internal sealed class ConsoleAdmissionPolicy(bool isDevelopment, HostNameChecker hostNameChecker)
{
    /// <summary>Returns why a request is refused, or null if it is admitted.</summary>
    public string? FindRefusal(HttpContext context)
    {
        if (FindMissingChoice(context.GetEndpoint()!) is not { } remedy)
            return null;
        if (!isDevelopment || !IsLocal(context.Connection.RemoteIpAddress))
            return $"The application has not chosen who may open the console. {remedy}.";
        return context.User.Identity is { IsAuthenticated: true } ? null : hostNameChecker.FindRefusal(context.Request);
    }

    /// <summary>Returns what the application must do to open an endpoint of the console, or null if it has made its choice.</summary>
    public string? FindMissingChoice(Endpoint endpoint)
    {
        object[] ownMetadata = [.. endpoint.Metadata.SkipWhile(item => item != this)];
        if (ownMetadata.Any(static item => item is IAllowAnonymous))
            return null;
        // Without a policy, or with a blank name, ASP.NET Core uses the default policy, which admits every user who is signed in.
        if (!ownMetadata.Any(EndpointAuthorizationInspector.NamesUsers))
        {
            return "Call RequireAuthorization with a policy, or with a policy's name that is not blank, on the result of MapRaftKvConsole. To let "
                + "everyone read the store, call AllowAnonymous";
        }
        return endpoint.Metadata.GetMetadata<IAllowAnonymous>() is null
            ? null
            : "Map the console outside the group that has AllowAnonymous, because that overrides the console's RequireAuthorization";
    }

    // Unix sockets and in-memory test servers have no address.
    private static bool IsLocal(IPAddress? caller) => caller is null || IPAddress.IsLoopback(caller.IsIPv4MappedToIPv6 ? caller.MapToIPv4() : caller);
}
