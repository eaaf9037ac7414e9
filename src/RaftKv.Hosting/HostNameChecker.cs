using System.Net;
using Microsoft.AspNetCore.HostFiltering;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;

namespace RaftKv;

/// <summary>
/// Detects DNS rebinding, where another site makes its own name resolve to this server. A browser then treats the server as that site's origin, and
/// only the <c>Host</c> header reveals it.
/// </summary>
/// <param name="services">The services of the application, whose <c>AllowedHosts</c> pass.</param>
/// <param name="moreNames">Other names that pass.</param>
internal sealed class HostNameChecker(IServiceProvider services, params IEnumerable<string> moreNames)
{
    private readonly IOptionsMonitor<HostFilteringOptions> _filtering = services.GetRequiredService<IOptionsMonitor<HostFilteringOptions>>();
    private readonly string[] _names = ["localhost", "*.localhost", .. moreNames];

    /// <summary>Whether the <c>Origin</c> header is the address to which the request was sent.</summary>
    public static bool IsFromOwnOrigin(HttpRequest request) =>
        Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out Uri? origin)
        && origin.Authority.Equals(request.Headers.Host, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns why a request's host is refused, or null if it is an IP address, <c>localhost</c> or a listed name.</summary>
    public string? FindRefusal(HttpRequest request)
    {
        string host = new HostString(request.Headers.Host.ToString()).Host;
        // The project templates set AllowedHosts to "*", so that value is no decision to trust every name.
        StringSegment[] patterns = [.. _names.Concat(_filtering.CurrentValue.AllowedHosts).Where(static name => name is not ("*" or ""))];
        return IPAddress.TryParse(host, out _) || HostString.MatchesAny(host, patterns)
            ? null
            : $"The host name '{host}' is not listed, so the request may come from another site's page. Use an IP address or localhost, or list the "
                + "name in the application's AllowedHosts. For raftkv serve, list it in --advertise-client-urls or --host-whitelist.";
    }
}
