using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Keeps one instance for each group of callers that may share it (<see cref="StoreEnvironment.SharingScopeOf"/>).</summary>
internal sealed class PerSharingScope<T>(IKeyValueStore store, Func<T> create)
    where T : class
{
    // With values of type T, the trimmer would demand a public constructor, and Native AOT would warn.
    private readonly ConditionalWeakTable<object, object> _instances = [];

    /// <summary>The caller's instance. Read it before anything changes the execution context.</summary>
    public T Current => (T)_instances.GetValue(StoreEnvironment.SharingScopeOf(store), _ => create());
}
