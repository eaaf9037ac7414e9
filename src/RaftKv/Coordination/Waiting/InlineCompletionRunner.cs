using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// Completes tasks and cancels tokens with the current thread marked as the library's. The library's continuations then run inline, and callers' code
/// moves to the thread pool. Otherwise one caller's code could delay the work for other callers.
/// </summary>
internal static class InlineCompletionRunner
{
    /// <summary>Runs a completion that a store's callers may be waiting for.</summary>
    public static void RunAsLibraryThread(IKeyValueStore store, Action complete) => RunAsLibraryThread(store, complete, static run => run());

    /// <summary>Runs a completion with an argument, which saves a closure.</summary>
    public static void RunAsLibraryThread<T>(IKeyValueStore store, T argument, Action<T> complete)
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = StoreContext.Of(store).Clock.MarkAsLibraryThread();
        complete(argument);
    }
}
