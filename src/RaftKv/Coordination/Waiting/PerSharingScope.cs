using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Keeps one instance for each group of callers that may share it (<see cref="StoreContext.SharingScope"/>).</summary>
internal sealed class PerSharingScope<T>(IKeyValueStore store, Func<T> create)
    where T : class
{
    // With more specific values, the trimmer would demand a public constructor, and Native AOT would warn.
    private readonly ConditionalWeakTable<object, object> _instances = [];
    private readonly Lock _lock = new();

    /// <summary>The caller's instance. Read it before anything changes the execution context.</summary>
    /// <remarks>Behind a decorator, the instance lasts only while a caller refers to it.</remarks>
    public T Current
    {
        get
        {
            StoreContext context = StoreContext.Of(store);
            object scope = context.SharingScope;
            if (!context.IsDecorated)
                return (T)_instances.GetValue(scope, _ => create());
            // An execution context can outlive the store. A strong value would then keep the store, and through it this table, alive.
            WeakReference slot = (WeakReference)_instances.GetValue(scope, static _ => new WeakReference(null));
            lock (_lock)
                return (T)(slot.Target ??= create());
        }
    }
}
