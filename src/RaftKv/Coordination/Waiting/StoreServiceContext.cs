using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The application that created a store or a client, for services that receive only the store.</summary>
/// <param name="Services">The application's services.</param>
/// <param name="ServiceKey">The store's service key, or null.</param>
internal sealed record StoreServiceContext(IServiceProvider Services, string? ServiceKey)
{
    private static readonly ConditionalWeakTable<IKeyValueStore, StoreServiceContext> ContextsByStore = [];

    public static StoreServiceContext? Find(IKeyValueStore store) =>
        ContextsByStore.TryGetValue(StoreEnvironment.UnwrapDecorators(store), out StoreServiceContext? context) ? context : null;

    public T Register<T>(T store)
        where T : IKeyValueStore
    {
        ContextsByStore.AddOrUpdate(store, this);
        return store;
    }
}
