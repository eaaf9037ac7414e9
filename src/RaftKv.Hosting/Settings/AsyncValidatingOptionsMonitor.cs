using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Settings;

/// <summary>
/// Keeps options with asynchronous validators working when the configuration reloads, as it does for every live setting. For other options, it
/// behaves as its base class.
/// </summary>
internal sealed class AsyncValidatingOptionsMonitor<
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] TOptions>(
    AsyncValidatingOptionsFactory<TOptions> factory, IEnumerable<IOptionsChangeTokenSource<TOptions>> sources, IOptionsMonitorCache<TOptions> cache,
    IServiceProvider services)
    : OptionsMonitor<TOptions>(factory, sources, cache)
    where TOptions : class
{
    private readonly AsyncValidatingOptionsFactory<TOptions> _factory = factory;
    private readonly IOptionsMonitorCache<TOptions> _cache = cache;
    private readonly ConcurrentDictionary<string, TOptions>? _lastValidByName = factory.HasAsyncValidators ? new() : null;

    public override TOptions Get(string? name)
    {
        if (_lastValidByName is null)
            return base.Get(name);
        name ??= Options.DefaultName;
        TOptions? lastValid = _lastValidByName.GetValueOrDefault(name);
        try
        {
            TOptions options = base.Get(name);
            return options == lastValid ? options : _lastValidByName[name] = options;
        }
        catch (Exception failure) when (_factory.HasWaited)
        {
            // Such a validator usually calls another service. The cache would keep the exception from its outage until the next reload.
            _cache.TryRemove(name);
            if (lastValid is null)
                throw;
            _cache.TryAdd(name, lastValid);
            HostingLog.OptionsKeptAfterReload(new GuardedLogger<KeyValueStore>(services), typeof(TOptions).Name, failure.GetType().Name);
            return lastValid;
        }
    }
}

internal static class AsyncValidatingOptionsRegistration
{
    /// <summary>Adds the factory, and replaces the monitor unless the application has one of its own.</summary>
    public static void Add(IServiceCollection services)
    {
        services.AddOptions().TryAddTransient(typeof(AsyncValidatingOptionsFactory<>));
        if (services.Last(static service => service.ServiceType == typeof(IOptionsMonitor<>) && !service.IsKeyedService).ImplementationType
            == typeof(OptionsMonitor<>))
        {
            services.Replace(ServiceDescriptor.Singleton(typeof(IOptionsMonitor<>), typeof(AsyncValidatingOptionsMonitor<>)));
        }
    }
}
