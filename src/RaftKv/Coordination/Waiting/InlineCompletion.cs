using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// Completes tasks and cancels tokens with the current thread marked as the library's. The library's continuations then run inline, and callers' code
/// moves to the thread pool. Otherwise one caller's code could delay the work for other callers.
/// </summary>
internal static class InlineCompletion
{
    /// <summary>Runs a completion that a store's callers may be waiting for.</summary>
    public static void Complete(IKeyValueStore store, Action complete)
    {
        using DedicatedThread.SynchronizationContextScope scope = Scheduler.Of(StoreEnvironment.TimeProviderOf(store)).EnterContext();
        complete();
    }
}
