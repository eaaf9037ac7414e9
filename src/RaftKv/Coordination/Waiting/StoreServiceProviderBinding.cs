using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The application that created a store or a client, for services that receive only the store.</summary>
/// <param name="Services">The application's services.</param>
/// <param name="ServiceKey">The store's service key, or null.</param>
internal sealed record StoreServiceProviderBinding(IServiceProvider Services, string? ServiceKey)
{
    private static readonly ConditionalWeakTable<IKeyValueStore, StoreServiceProviderBinding> BindingsByStore = [];

    public static StoreServiceProviderBinding? Find(IKeyValueStore store) =>
        BindingsByStore.TryGetValue(StoreContext.Of(store).Origin, out StoreServiceProviderBinding? binding) ? binding : null;

    public T BindTo<T>(T store)
        where T : IKeyValueStore
    {
        BindingsByStore.AddOrUpdate(store, this);
        return store;
    }
}
