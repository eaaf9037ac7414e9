using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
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
    /// <summary>Whether clients on other machines can connect without a certificate.</summary>
    public bool IsExposed => Tls?.TrustedRootsFile is null && EndPoint is not UnixDomainSocketEndPoint
        && !(EndPoint is IPEndPoint { Address: var address } && IPAddress.IsLoopback(address));
}

/// <summary>
/// A second Kestrel server in an application, only for the API. Kestrel has one set of limits and addresses per server, so a second server gives the
/// API its own. Requests use the application's services.
/// </summary>
internal sealed class DedicatedEtcdApiServer(IServiceProvider services, Action<IEndpointRouteBuilder> mapEndpoints) : IHostedService, IDisposable
{
    private WebApplication? _server;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return Task.CompletedTask;
        ApiListenAddress[] addresses = [.. services.GetServices<ApiListenAddress>()];
        bool allowsAnonymousClients = services.GetRequiredService<IOptions<EtcdApiOptions>>().Value.AllowsAnonymousClients;
        services.GetRequiredService<UnprotectedApiWarningService>().HasOpenPort =
            allowsAnonymousClients && addresses.Any(static address => address.IsExposed);
        // The empty builder ignores the application's --urls and Kestrel settings.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            ApiPortBinder portBinder = ApiPortBinder.ForDedicatedServer(kestrel, services);
            foreach (ApiListenAddress address in addresses)
                portBinder.Listen(address.EndPoint, address.Tls, address.IsExposed && !allowsAnonymousClients ? new AnonymousClientGuard() : null);
        });
        builder.Services.AddSingleton<ILoggerFactory>(new GuardedLoggerFactory(services.GetRequiredService<ILoggerFactory>()))
            .AddSingleton<IConnectionListenerFactory>(services.GetRequiredService<SharedPortListenerFactory>())
            .AddSingleton<IHttpContextFactory>(new DefaultHttpContextFactory(services))
            .AddSingleton<IHostLifetime, NoOpHostLifetime>();
        _server = builder.Build();
        _server.Run(BuildPipeline());
        return _server.StartAsync(cancellationToken);
    }

    public Task StopAsync(CancellationToken cancellationToken) => _server?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    public void Dispose() => ((IDisposable?)_server)?.Dispose();

    // Adds the middleware that WebApplication adds automatically. Without it, a fallback policy would seem to protect the API, but would not.
    private RequestDelegate BuildPipeline()
    {
        IServiceProviderIsService serviceChecker = services.GetRequiredService<IServiceProviderIsService>();
        IApplicationBuilder apiPipeline = new ApplicationBuilder(services)
            .Use(ReusedStreamMiddleware.Create)
            .Use(services.GetRequiredService<BrowserRequestPolicy>().ServeCorsAsync)
            .UseRouting();
        if (serviceChecker.IsService(typeof(IAuthenticationSchemeProvider)))
            apiPipeline.UseAuthentication();
        if (serviceChecker.IsService(typeof(IAuthorizationHandlerProvider)))
            apiPipeline.UseAuthorization();
        return apiPipeline.UseEndpoints(mapEndpoints).Build();
    }
}
