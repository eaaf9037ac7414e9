using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Protection;

/// <summary>
/// Stops data protection from loading its keys during startup. The load would wait for a quorum, which may depend on this application having started,
/// and would then log a failure. A web application has <see cref="KeyRingLoader"/> instead, and other applications load the keys on first use.
/// </summary>
internal sealed class KeyRingPreloadSuppressor : IKeyRingProvider
{
    /// <summary>
    /// Gives the framework's preloading service a stub key ring provider. Removing the service would not work, because authentication and sessions
    /// each add it again. If a future version has a different constructor, the service stays unchanged, and startup waits for at most
    /// <see cref="MemberOptionsBase.RequestTimeout"/>.
    /// </summary>
    public static void DisablePreload(IServiceCollection services)
    {
        for (int i = 0; i < services.Count; i++)
        {
            if (services[i] is { IsKeyedService: false, ImplementationType: { } type } service && service.ServiceType == typeof(IHostedService)
                && type.Assembly == typeof(KeyManagementOptions).Assembly
                && service.ImplementationType.GetConstructor([typeof(IKeyRingProvider)]) is { } constructor)
            {
                services[i] = ServiceDescriptor.Singleton(typeof(IHostedService), constructor.Invoke([new KeyRingPreloadSuppressor()]));
            }
        }
    }

    /// <summary>Always throws. The preloading service tolerates any failure.</summary>
    public IKeyRing GetCurrentKeyRing() => throw new InvalidOperationException("The Data Protection keys cannot be preloaded at startup, because the "
        + "RaftKv store may not be available yet. No action is needed: they are loaded later.");
}
