using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.HttpPort;

namespace RaftKv.Hosting;

/// <summary>Lets members talk over the port of their web application.</summary>
public static class HttpPortExtensions
{
    /// <summary>
    /// Members talk over the application's own Kestrel port and open none of their own. The addresses in <see cref="RaftKvOptions.Peers"/> or
    /// <see cref="RaftKvOptions.Members"/> are those of that port, be it HTTP or HTTPS, HTTP/1.1 or HTTP/2.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <remarks>
    /// It needs <see cref="RaftKvOptions.SharedSecret"/> or certificates, by which members authenticate each other and encrypt. Their requests, to
    /// <c>/raftkv-peer</c>, are answered before all middleware of the application. Kestrel needs the thread pool: while that is blocked, this member
    /// is not heard. Nor is it before Kestrel listens, so the start of the application must not wait for a write or a linearizable read.
    /// </remarks>
    public static RaftKvBuilder UseHttpPort(this RaftKvBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        IServiceCollection services = builder.Services;
        if (!services.Any(static service => service.ServiceType == typeof(PeerEndpoint)))
        {
            services.AddSingleton<PeerEndpoint>();
            // The first filter is the outermost: before that for host names, too.
            services.Insert(0, ServiceDescriptor.Singleton<IStartupFilter>(static provider => provider.GetRequiredService<PeerEndpoint>()));
            DeferredStopServer.Decorate(services);
        }
        string name = builder.Key ?? Options.DefaultName;
        services.AddOptions<RaftKvOptions>(name)
            .Configure<PeerEndpoint>(static (options, endpoint) => options.Connections = new HttpConnections(options, endpoint.BoundAsync))
            .Validate(
                static options => options.InMemory || options.SharedSecret is not null || options.Certificates is not null
                    || !string.IsNullOrEmpty(options.CertificateFile),
                "UseHttpPort lets in whoever reaches the application, as a member with all data: set SharedSecret or certificates.");
        services.AddSingleton<IHostedService>(provider => new HttpPortService(
            builder.GetStore(provider), provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(name), provider));
        return builder;
    }
}
