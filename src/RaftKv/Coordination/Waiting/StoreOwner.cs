using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>The application that created a store or a client, for services that receive only the store.</summary>
/// <param name="Services">The application's services.</param>
/// <param name="Key">The store's service key, or null.</param>
internal sealed record StoreOwner(IServiceProvider Services, string? Key)
{
    private static readonly ConditionalWeakTable<IKeyValueStore, StoreOwner> Owners = [];

    public static StoreOwner? Find(IKeyValueStore store) =>
        Owners.TryGetValue(StoreEnvironment.Innermost(store), out StoreOwner? owner) ? owner : null;

    public T Register<T>(T store)
        where T : IKeyValueStore
    {
        Owners.AddOrUpdate(store, this);
        return store;
    }
}
