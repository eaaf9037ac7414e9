using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Listening;

namespace RaftKv.Etcd.Users;

/// <summary>Decides which calls are denied while authentication is disabled.</summary>
internal sealed class AnonymousClientGuard(AuthStore authStore, IOptions<EtcdApiOptions> options)
{
    private const string ClosedReason = "authentication is not enabled, and this address does not serve anonymous clients. Add users and run "
        + "'etcdctl auth enable' through a loopback address, require client certificates, or set EtcdApiOptions.AccessPolicy or "
        + "EtcdApiOptions.AllowsAnonymousClients";

    private const string SalvagedReason = "the store comes from a salvage that may have lost its users, so this address does not serve anonymous "
        + "clients. Through a loopback address, check the users and run 'etcdctl auth enable', or run 'etcdctl auth disable' to serve everyone";

    private const string HealthServicePrefix = "/grpc.health.v1.Health/";

    /// <summary>Whether a client has no certificate, and the application has not named it either.</summary>
    /// <remarks>A fallback policy usually admits every customer, so it counts only on a listener that other machines cannot reach.</remarks>
    public static bool IsAnonymous(HttpContext http) =>
        http.Connection.ClientCertificate is null && http.Features.Get<AccessPolicyFeature>() is null
        && (http.Features.Get<PublicListenerFeature>() is not null || !EndpointAuthorizationInspector.IsAuthorized(http));

    /// <summary>Returns why a request is denied unless authentication is enabled, or null if it is admitted.</summary>
    public string? FindRefusal(HttpContext http)
    {
        string? reason = !options.Value.AllowsAnonymousClients ? ClosedReason : authStore.MayHaveLostUsers ? SalvagedReason : null;
        return reason is not null && http.Features.Get<PublicListenerFeature>() is not null && IsAnonymous(http) ? reason : null;
    }

    /// <inheritdoc cref="FindRefusal(HttpContext)"/>
    public string? FindRefusal(ServerCallContext context) =>
        context.Method.StartsWith(HealthServicePrefix, StringComparison.Ordinal) ? null : FindRefusal(context.ResolveHttpContext());

    /// <summary>Rejects a call that has a refusal. Call it only while authentication is disabled.</summary>
    public void RejectIfDenied(ServerCallContext context)
    {
        if (FindRefusal(context) is { } reason)
            throw new RpcException(new Status(StatusCode.PermissionDenied, $"etcdserver: permission denied: {reason}"));
    }
}
