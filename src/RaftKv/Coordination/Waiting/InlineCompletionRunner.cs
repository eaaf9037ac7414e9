using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// Completes tasks and cancels tokens with the current thread marked as the library's. The library's continuations then run inline, and callers' code
/// moves to the thread pool. Otherwise one caller's code could delay the work for other callers.
/// </summary>
internal static class InlineCompletionRunner
{
    /// <summary>Runs a completion that a store's callers may be waiting for.</summary>
    public static void RunAsLibraryThread(IKeyValueStore store, Action complete)
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = Scheduler.FromTimeProvider(
            StoreEnvironment.TimeProviderOf(store)).MarkCurrentThread();
        complete();
    }
}
