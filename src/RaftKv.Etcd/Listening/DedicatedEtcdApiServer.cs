using System.Net;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Policy;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Users;
using RaftKv.Hosting;

namespace RaftKv.Etcd.Listening;

/// <summary>An address of <see cref="DedicatedEtcdApiServer"/>.</summary>
internal sealed record ApiListenAddress(EndPoint EndPoint, EtcdTls? Tls)
{
    public bool IsPublic => PublicListenerFeature.For(EndPoint) is not null;

    public bool RequiresCertificates => Tls?.TrustedRootsFile is not null;
}

/// <summary>
/// A second Kestrel server in an application, only for the API. Kestrel has one set of limits and addresses per server, so a second server gives the
/// API its own. Requests use the application's services.
/// </summary>
internal sealed class DedicatedEtcdApiServer(IServiceProvider services, Action<IEndpointRouteBuilder> mapEndpoints) : IHostedService, IDisposable
{
    private WebApplication? _server;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return;
        ApiListenAddress[] addresses = [.. services.GetServices<ApiListenAddress>()];
        EtcdApiOptions options = services.GetRequiredService<IOptions<EtcdApiOptions>>().Value;
        AuthorizationPolicy? accessPolicy = options.AccessPolicy is { } name ? await FindAccessPolicyAsync(name).ConfigureAwait(false) : null;
        // An application that restricts its clients may not expect that a local address still serves everyone.
        bool restrictsClients = accessPolicy is not null || addresses.Any(static address => address.RequiresCertificates);
        services.GetRequiredService<UnprotectedApiWarningService>().HasOpenPort =
            addresses.Any(address => !address.RequiresCertificates && (address.IsPublic ? options.AllowsAnonymousClients : restrictsClients));
        // The empty builder ignores the application's --urls and Kestrel settings.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            ApiPortBinder portBinder = ApiPortBinder.ForDedicatedServer(kestrel, services);
            foreach (ApiListenAddress address in addresses)
                portBinder.Listen(address.EndPoint, address.Tls, feature: address);
        });
        builder.Services.AddSingleton<ILoggerFactory>(new GuardedLoggerFactory(services.GetRequiredService<ILoggerFactory>()))
            .AddSingleton<IConnectionListenerFactory>(services.GetRequiredService<SharedPortListenerFactory>())
            .AddSingleton<IHttpContextFactory>(new DefaultHttpContextFactory(services))
            .AddSingleton<IHostLifetime, NoOpHostLifetime>();
        _server = builder.Build();
        _server.Run(BuildPipeline(accessPolicy));
        await _server.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    public Task StopAsync(CancellationToken cancellationToken) => _server?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    public void Dispose() => ((IDisposable?)_server)?.Dispose();

    private async Task<AuthorizationPolicy> FindAccessPolicyAsync(string name)
    {
        AuthorizationPolicy? policy = services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IPolicyEvaluator))
            && !string.IsNullOrWhiteSpace(name)
            ? await services.GetRequiredService<IAuthorizationPolicyProvider>().GetPolicyAsync(name).ConfigureAwait(false)
            : null;
        return policy ?? throw new InvalidOperationException(
            $"EtcdApiOptions.AccessPolicy is '{name}', but the application has no such policy. Add it in AddAuthorization, or remove the option.");
    }

    // Adds the middleware that WebApplication adds automatically. Without it, a fallback policy would seem to protect the API, but would not.
    private RequestDelegate BuildPipeline(AuthorizationPolicy? accessPolicy)
    {
        IServiceProviderIsService serviceChecker = services.GetRequiredService<IServiceProviderIsService>();
        IApplicationBuilder apiPipeline = new ApplicationBuilder(services)
            .Use(ReusedStreamMiddleware.Create)
            .Use(services.GetRequiredService<BrowserRequestPolicy>().ServeCorsAsync)
            .UseRouting();
        if (serviceChecker.IsService(typeof(IAuthenticationSchemeProvider)))
            apiPipeline.UseAuthentication();
        if (accessPolicy is not null)
        {
            apiPipeline.Use(async (http, next) =>
            {
                if (await EndpointAuthorizationInspector.SatisfiesAsync(http, accessPolicy).ConfigureAwait(false))
                    http.Features.Set(new AccessPolicyFeature());
                await next(http).ConfigureAwait(false);
            });
        }
        // As on any endpoint, a named policy replaces the fallback policy, which may demand another scheme.
        if (serviceChecker.IsService(typeof(IAuthorizationHandlerProvider)))
            apiPipeline.UseWhen(static http => http.Features.Get<AccessPolicyFeature>() is null, static others => others.UseAuthorization());
        return apiPipeline.UseEndpoints(mapEndpoints).Build();
    }
}
