using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;

namespace RaftKv.Hosting;

/// <summary>A store that was added to an application. Its extension methods add features that use the store.</summary>
public sealed class RaftKvBuilder
{
    /// <summary>Creates a builder for an <see cref="IKeyValueStore"/> that is already registered, such as a client.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="key">The store's service key, or null for the store that is registered without a key.</param>
    /// <remarks>For an embedded store, use the builder that <c>AddRaftKv</c> returns.</remarks>
    public RaftKvBuilder(IServiceCollection services, string? key = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        (Services, Key) = (services, key);
    }

    /// <summary>The application's services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>The store's service key, or null for the store that is registered without a key.</summary>
    public string? Key { get; }

    /// <summary>Resolves the store from the running application's services.</summary>
    /// <exception cref="InvalidOperationException">The application has a client instead of an embedded store.</exception>
    public KeyValueStore GetStore(IServiceProvider provider) => provider.GetRequiredKeyedService<KeyValueStore>(Key);

    /// <summary>Resolves the <see cref="IKeyValueStore"/>, which may be an embedded store, a client or a decorator.</summary>
    internal IKeyValueStore GetStoreOrClient(IServiceProvider provider) =>
        IsolatedDecorator.Around(provider.GetRequiredKeyedService<IKeyValueStore>(Key));
}
