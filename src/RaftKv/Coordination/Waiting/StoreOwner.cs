using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The application that created a store or a client, for services that receive only the store.</summary>
/// <param name="Services">The application's services.</param>
/// <param name="Key">The store's service key, or null.</param>
internal sealed record StoreOwner(IServiceProvider Services, string? Key)
{
    private static readonly ConditionalWeakTable<IKeyValueStore, StoreOwner> All = [];

    public static StoreOwner? Find(IKeyValueStore store) => All.TryGetValue(StoreEnvironment.Innermost(store), out StoreOwner? owner) ? owner : null;

    public T Own<T>(T store)
        where T : IKeyValueStore
    {
        All.AddOrUpdate(store, this);
        return store;
    }
}
