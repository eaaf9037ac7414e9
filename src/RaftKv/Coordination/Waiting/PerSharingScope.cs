using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Keeps one instance for each group of callers that may share it (<see cref="StoreEnvironment.SharingScopeOf"/>).</summary>
internal sealed class PerSharingScope<T>(IKeyValueStore store, Func<T> create)
    where T : class
{
    private readonly ConditionalWeakTable<object, T> _instances = [];

    /// <summary>The caller's instance. Read it before anything changes the execution context.</summary>
    public T Current => _instances.GetValue(StoreEnvironment.SharingScopeOf(store), _ => create());
}
