using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Matching;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Preserves the application's own addresses (<c>--urls</c>), which Kestrel ignores once an endpoint is configured in code. The API is not served at
/// those addresses. This object marks the API's endpoints (as metadata) and the connections to those addresses (as a feature).
/// </summary>
internal sealed class ApplicationUrlIsolationPolicy : MatcherPolicy, IStartupFilter, IEndpointSelectorPolicy
{
    private (KestrelServerOptions Kestrel, ApiLimits Limits)? _server;
    private bool _hasApplicationUrls;

    public override int Order => 0;

    /// <summary>Records that the API has a port.</summary>
    public void RegisterServer(KestrelServerOptions kestrel, ApiLimits limits) => _server = (kestrel, limits);

    // Runs after the host has collected the addresses, and before Kestrel binds.
    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app =>
    {
        IServerAddressesFeature? urls = app.ServerFeatures.Get<IServerAddressesFeature>();
        if (_server is var (kestrel, limits) && urls is not { PreferHostingUrls: true, Addresses.Count: > 0 }
            && GetPortsIfApiOnly(kestrel) is { } ports)
        {
            foreach (BindingAddress url in (urls?.Addresses ?? []).Select(BindingAddress.Parse).Where(
                url => !ports.Any(port => MatchesPort(url, port))))
                ListenOnApplicationUrl(kestrel, url);
            urls?.Addresses.Clear();
            if (!_hasApplicationUrls)
                limits.RelaxServerLimits(kestrel.Limits);
        }
        else if (_server is not null)
        {
            app.ApplicationServices.GetRequiredService<UnprotectedApiWarningService>().AddApplicationEndpoints();
        }
        next(app);
    };

    public bool AppliesToEndpoints(IReadOnlyList<Endpoint> endpoints) => _hasApplicationUrls && endpoints.Any(IsApiEndpoint);

    public Task ApplyAsync(HttpContext httpContext, CandidateSet candidates)
    {
        for (int index = 0; index < candidates.Count && httpContext.Features.Get<ApplicationUrlIsolationPolicy>() is not null; index++)
        {
            if (candidates.IsValidCandidate(index) && IsApiEndpoint(candidates[index].Endpoint))
                candidates.SetValidity(index, false);
        }
        return Task.CompletedTask;
    }

    private static bool IsApiEndpoint(Endpoint endpoint) => endpoint.Metadata.GetMetadata<ApplicationUrlIsolationPolicy>() is not null;

    // Returns null if the application configures endpoints of its own, because Kestrel would then ignore --urls anyway.
    private static EndPoint[]? GetPortsIfApiOnly(KestrelServerOptions kestrel)
    {
        if (kestrel.ConfigurationLoader?.Configuration.GetSection("Endpoints").GetChildren().Any() == true)
            return null;
        try
        {
            EndPoint[] listenEndPoints = [.. GetCodeBackedListenOptions(kestrel).Select(listenOptions => listenOptions.EndPoint)];
            return listenEndPoints.All(endPoint => endPoint is SharedPortEndPoint)
                ? [.. listenEndPoints.Select(endPoint => ((SharedPortEndPoint)endPoint).Listener.Address)]
                : null;
        }
        catch (MissingMemberException)
        {
            return null;        // A later Kestrel may lack the member. It then warns that it ignores the addresses.
        }
    }

    // Kestrel has no public API that lists the endpoints configured in code.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_CodeBackedListenOptions")]
    private static extern List<ListenOptions> GetCodeBackedListenOptions(KestrelServerOptions kestrel);

    private static bool MatchesPort(BindingAddress url, EndPoint port) => url.IsUnixPipe
        ? port is UnixDomainSocketEndPoint socket && socket.ToString() == url.UnixPipePath
        : url.Port != 0 && port is IPEndPoint address && address.Port == url.Port;

    // Interprets the URL as Kestrel does.
    private void ListenOnApplicationUrl(KestrelServerOptions kestrel, BindingAddress url)
    {
        bool isSecure = url.Scheme.Equals(Uri.UriSchemeHttps, StringComparison.OrdinalIgnoreCase);
        if (url.PathBase.Length > 0 || !(isSecure || url.Scheme.Equals(Uri.UriSchemeHttp, StringComparison.OrdinalIgnoreCase)))
        {
            throw new InvalidOperationException(
                $"The application cannot listen at {url}: an address must begin with http or https, and must have no path.");
        }
        void TagApplicationConnections(ListenOptions listenOptions)
        {
            listenOptions.Use(next => connection =>
            {
                connection.Features.Set(this);
                return next(connection);
            });
            if (isSecure && !KestrelTlsDetector.IsTlsEnabled(listenOptions))
                listenOptions.UseHttps();
        }
        _hasApplicationUrls = true;
        if (url.IsUnixPipe)
            kestrel.ListenUnixSocket(url.UnixPipePath, TagApplicationConnections);
        else if (url.IsNamedPipe)
            kestrel.ListenNamedPipe(url.NamedPipeName, TagApplicationConnections);
        else if ($".{url.Host}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase))
            kestrel.ListenLocalhost(url.Port, TagApplicationConnections);
        else if (IPAddress.TryParse(url.Host, out IPAddress? address))
            kestrel.Listen(address, url.Port, TagApplicationConnections);
        else
            kestrel.ListenAnyIP(url.Port, TagApplicationConnections);
    }
}
