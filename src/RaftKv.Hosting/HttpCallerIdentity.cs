using System.Net;
using System.Security.Claims;
using Microsoft.AspNetCore.Http;
using RaftKv.Audit;

namespace RaftKv;

/// <summary>Identifies the caller of an HTTP request for the audit trail.</summary>
internal static class HttpCallerIdentity
{
    public static string RemoteAddressOf(HttpContext context) =>
        context.Connection.RemoteIpAddress is { } address
            ? new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, context.Connection.RemotePort).ToString()
            : "unknown";

    /// <summary>The signed-in user, or else the subject of the client's certificate. Null for an anonymous request.</summary>
    public static string? UserOf(HttpContext context)
    {
        ClaimsIdentity? identity = context.User.Identities.FirstOrDefault(static candidate => candidate.IsAuthenticated);
        return context.Items[AuditEntry.UserNameHttpItemKey] as string
            ?? identity?.Name ?? identity?.FindFirst(static claim => claim.Type is ClaimTypes.NameIdentifier or "sub")?.Value
            ?? context.Connection.ClientCertificate?.Subject;
    }
}
