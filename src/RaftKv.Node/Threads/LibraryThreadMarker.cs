namespace RaftKv.Node.Threads;

/// <summary>Lets code that has only a clock mark its thread in the same way as code that has the scheduler.</summary>
internal static class LibraryThreadMarker
{
    /// <inheritdoc cref="Scheduler.MarkAsLibraryThread"/>
    public static DedicatedThreadContext.SynchronizationContextScope MarkAsLibraryThread(this TimeProvider clock) =>
        Scheduler.FromTimeProvider(clock).MarkAsLibraryThread();
}
