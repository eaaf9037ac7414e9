using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace RaftKv.Etcd.Gateway;

/// <summary>Decides which web pages may use the API. A page can send requests to every address that its browser reaches, also to loopback.</summary>
internal sealed class BrowserRequestPolicy(EtcdApiOptions options, IServiceProvider services)
{
    private const string AnyOrigin = "*";

    private readonly HashSet<string> _origins = new(options.AllowedOrigins.Where(static origin => origin != ""), StringComparer.OrdinalIgnoreCase);

    /// <summary>Checks host names. The hosts of the API's own URLs and of the listed origins pass too.</summary>
    public HostNameChecker HostNames { get; } = new(
        services,
        options.ClientUrls.Concat(options.AllowedOrigins).Select(
            static url => Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) ? uri.IdnHost : ""));

    /// <summary>
    /// Adds the CORS headers for a listed origin, and responds to its preflight requests. Use it as middleware before authorization, because a
    /// preflight request has no credentials.
    /// </summary>
    public Task ServeCorsAsync(HttpContext http, RequestDelegate next)
    {
        if (!IsFromListedOrigin(http.Request))
            return next(http);
        IHeaderDictionary headers = http.Response.Headers;
        headers.AccessControlAllowOrigin = _origins.Contains(AnyOrigin) ? AnyOrigin : http.Request.Headers.Origin;
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.Vary = HeaderNames.Origin;
        return HttpMethods.IsOptions(http.Request.Method) ? Task.CompletedTask : next(http);
    }

    /// <summary>Returns why a call of the JSON gateway must not run, or null.</summary>
    /// <remarks>CORS only hides the response. A browser sends a <c>text/plain</c> post or opens a WebSocket without asking first.</remarks>
    public string? FindRefusal(HttpRequest request)
    {
        if (request.Headers.Origin.Count == 0)
            return null;
        return IsFromListedOrigin(request) || HostNameChecker.IsFromOwnOrigin(request)
            ? HostNames.FindRefusal(request)
            : $"The origin '{request.Headers.Origin}' is not allowed. List it in EtcdApiOptions.AllowedOrigins, or in --cors of raftkv serve.";
    }

    private bool IsFromListedOrigin(HttpRequest request) =>
        request.Headers.Origin is [{ } origin] && (_origins.Contains(origin) || _origins.Contains(AnyOrigin));
}
