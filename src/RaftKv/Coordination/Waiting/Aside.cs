using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// Marks a thread while something is completed on it: code of the library that awaits it in place goes on at once, and callers' code behind that in
/// the process's pool. Without the mark the caller of one could hold up what is done for another.
/// </summary>
internal static class Aside
{
    /// <summary>Completes something that a store's callers may wait for.</summary>
    public static void Complete(IKeyValueStore store, Action complete)
    {
        using OwnThread.Stay stay = Scheduler.Of(Surroundings.TimeOf(store)).Enter();
        complete();
    }
}
