using System.Net;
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
using RaftKv.Hosting;

namespace RaftKv.Etcd.Listening;

/// <summary>An address of <see cref="DedicatedEtcdApiServer"/>.</summary>
internal sealed record ApiListenAddress(EndPoint EndPoint, EtcdTls? Tls);

/// <summary>
/// A second Kestrel server in an application, only for the API. Kestrel has one set of limits and addresses per server, so a second server gives the
/// API its own without using Kestrel's private members. Requests use the application's services.
/// </summary>
internal sealed class DedicatedEtcdApiServer(IServiceProvider services, Action<IEndpointRouteBuilder> mapEndpoints) : IHostedService, IDisposable
{
    private WebApplication? _server;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return Task.CompletedTask;
        // The empty builder ignores the application's --urls and Kestrel settings.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            ApiPortBinder portBinder = ApiPortBinder.ForDedicatedServer(kestrel, services);
            foreach (ApiListenAddress address in services.GetServices<ApiListenAddress>())
                portBinder.Listen(address.EndPoint, address.Tls);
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
        IApplicationBuilder apiPipeline = new ApplicationBuilder(services).UseRouting();
        if (serviceChecker.IsService(typeof(IAuthenticationSchemeProvider)))
            apiPipeline.UseAuthentication();
        if (serviceChecker.IsService(typeof(IAuthorizationHandlerProvider)))
            apiPipeline.UseAuthorization();
        return apiPipeline.UseEndpoints(mapEndpoints).Build();
    }
}
