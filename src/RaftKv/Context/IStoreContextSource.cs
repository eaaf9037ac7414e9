namespace RaftKv;

/// <summary>A store of this library, which supplies its own <see cref="StoreContext"/>.</summary>
internal interface IStoreContextSource
{
    /// <summary>Always the same instance.</summary>
    StoreContext Context { get; }
}
