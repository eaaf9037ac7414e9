using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting;

/// <summary>Adds prefix views to an application.</summary>
public static class ViewRegistrationExtensions
{
    /// <summary>Keeps the JSON values under a prefix in memory while the application runs.</summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="builder">The store or client.</param>
    /// <param name="prefix">The key prefix.</param>
    /// <param name="type">The JSON type information of the values.</param>
    /// <remarks>
    /// Inject <see cref="PrefixView{T}"/>, with the prefix as the service key. The first view of each type is also registered without a key. The view
    /// loads in the background, and waits while the cluster is unavailable. Until it has loaded, <see cref="PrefixView{T}.Current"/> throws, its
    /// other methods wait, and the health check <c>raftkv-view-PREFIX</c> with the tag <c>ready</c> is unhealthy. It is degraded while a
    /// value cannot be deserialized.
    /// </remarks>
    /// <exception cref="ArgumentException">The prefix is empty, or the application already has a view of it.</exception>
    public static RaftKvBuilder AddView<T>(this RaftKvBuilder builder, string prefix, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        ArgumentNullException.ThrowIfNull(type);
        IServiceCollection services = builder.Services;
        if (services.Any(service => service.ServiceType.IsGenericType && service.ServiceKey as string == prefix
            && service.ServiceType.GetGenericTypeDefinition() == typeof(PrefixView<>)))
        {
            throw new ArgumentException($"The application already has a view of '{prefix}'. Add each prefix only once.", nameof(prefix));
        }
        services.AddKeyedSingleton(prefix, (provider, _) =>
            PrefixView<T>.OpenInBackground(builder.GetStoreOrClient(provider), prefix, type, new GuardedLogger<KeyValueStore>(provider)));
        services.TryAddSingleton(ResolveView);
        services.AddSingleton<IHostedService>(provider => new ViewPreloadService(() => ResolveView(provider)));
        services.Configure<HealthCheckServiceOptions>(checks => checks.Registrations.Add(new HealthCheckRegistration(
            builder.Key is null ? $"raftkv-view-{prefix}" : $"raftkv-{builder.Key}-view-{prefix}",
            provider => new ViewHealthCheck<T>(ResolveView(provider)), null, ["ready"])));
        return builder;

        PrefixView<T> ResolveView(IServiceProvider provider) => provider.GetRequiredKeyedService<PrefixView<T>>(prefix);
    }
}
