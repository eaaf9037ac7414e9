using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Registers the services of <c>UseHttpPort</c> for one member. All members of an application share the middleware.</summary>
internal static class HttpPortRegistration
{
    public static void Add<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] TOptions>(
        OptionsBuilder<TOptions> optionsBuilder, Func<TOptions, RaftKvOptions> toSharedOptions,
        Action<TOptions, HttpConnectionProvider> setConnections, Func<IServiceProvider, IHostedMember> getMember)
        where TOptions : class
    {
        IServiceCollection services = optionsBuilder.Services;
        if (!services.Any(static service => service.ServiceType == typeof(PeerHttpUpgradeMiddleware)))
        {
            services.AddSingleton<PeerHttpUpgradeMiddleware>();
            // The first filter is the outermost, so peer requests also bypass host filtering.
            services.Insert(
                0, ServiceDescriptor.Singleton<IStartupFilter>(static provider => provider.GetRequiredService<PeerHttpUpgradeMiddleware>()));
            DeferredStopKestrelWrapper.WrapKestrel(services);
        }
        optionsBuilder.Configure<PeerHttpUpgradeMiddleware>((options, peerMiddleware) =>
            setConnections(options, new HttpConnectionProvider(() => toSharedOptions(options), peerMiddleware.GetBoundAddressesAsync)));
        services.AddSingleton<IHostedService>(provider => new HttpPortLifetimeService(
            getMember(provider), toSharedOptions(provider.GetRequiredService<IOptionsMonitor<TOptions>>().Get(optionsBuilder.Name)), provider));
    }
}
