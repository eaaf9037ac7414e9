using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.HttpPort;

namespace RaftKv.Hosting;

/// <summary>Lets members communicate over their web application's port.</summary>
public static class HttpPortExtensions
{
    /// <summary>
    /// Makes members communicate over the application's Kestrel port instead of a separate port. Use that port in <see cref="RaftKvOptions.Peers"/>
    /// or <see cref="RaftKvOptions.Members"/>. It can serve HTTP or HTTPS, and HTTP/1.1 or HTTP/2.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <remarks>
    /// It requires <see cref="RaftKvOptions.SharedSecret"/> or certificates, which authenticate the members and encrypt their traffic. Requests to
    /// <c>/raftkv-peer</c> are handled before the application's middleware. The member is unreachable while the thread pool is blocked, and until
    /// Kestrel is listening. Therefore, startup code must not wait for a write or a linearizable read.
    /// </remarks>
    public static RaftKvBuilder UseHttpPort(this RaftKvBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        IServiceCollection services = builder.Services;
        if (!services.Any(static service => service.ServiceType == typeof(PeerHttpUpgradeMiddleware)))
        {
            services.AddSingleton<PeerHttpUpgradeMiddleware>();
            // The first filter is the outermost, so peer requests also bypass host filtering.
            services.Insert(
                0, ServiceDescriptor.Singleton<IStartupFilter>(static provider => provider.GetRequiredService<PeerHttpUpgradeMiddleware>()));
            DeferredStopKestrelWrapper.WrapKestrel(services);
        }
        string optionsName = builder.Key ?? Options.DefaultName;
        services.AddOptions<RaftKvOptions>(optionsName)
            .Configure<PeerHttpUpgradeMiddleware>(
                static (options, peerMiddleware) => options.Connections = new HttpConnectionProvider(options, peerMiddleware.GetBoundAddressesAsync))
            .Validate(
                static options => options.InMemory || options.SharedSecret is not null || options.Certificates is not null
                    || !string.IsNullOrEmpty(options.CertificateFile),
                "UseHttpPort requires SharedSecret or certificates. Without them, any client that reaches the application could join as a member "
                + "and read all data.");
        services.AddSingleton<IHostedService>(provider => new HttpPortLifetimeService(
            builder.GetStore(provider), provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(optionsName), provider));
        return builder;
    }
}
