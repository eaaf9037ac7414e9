using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// While authentication is disabled, denies anonymous calls on the connections that have this feature. The listener's address decides which those
/// are. The caller's address cannot, because a sidecar forwards remote clients from loopback.
/// </summary>
internal sealed class AnonymousClientGuard
{
    private const string Reason = "authentication is not enabled, and this address does not serve anonymous clients. Add users and run "
        + "'etcdctl auth enable' through a loopback address, require client certificates, or set EtcdApiOptions.AllowsAnonymousClients";

    private const string HealthServicePrefix = "/grpc.health.v1.Health/";

    /// <summary>Whether a client has neither a certificate nor the application's authorization.</summary>
    public static bool IsAnonymous(HttpContext http) =>
        http.Connection.ClientCertificate is null && !EndpointAuthorizationInspector.IsAuthorized(http);

    /// <summary>Whether a call is denied unless authentication is enabled.</summary>
    public static bool Denies(ServerCallContext context)
    {
        HttpContext http = context.ResolveHttpContext();
        return http.Features.Get<AnonymousClientGuard>() is not null && IsAnonymous(http)
            && !context.Method.StartsWith(HealthServicePrefix, StringComparison.Ordinal);
    }

    /// <summary>Rejects a call that <see cref="Denies"/> applies to. Call it only while authentication is disabled.</summary>
    public static void RejectIfDenied(ServerCallContext context)
    {
        if (Denies(context))
            throw new RpcException(new Status(StatusCode.PermissionDenied, $"etcdserver: permission denied: {Reason}"));
    }
}
