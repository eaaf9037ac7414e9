using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>Starts a method of the application that may block for as long as its hold lasts, such as a loop around Kafka's Consume.</summary>
/// <remarks>On the thread pool, many such methods would delay each other's start, and a client's renewals until the holds are lost.</remarks>
internal static class BlockingMethodRunner
{
    /// <summary>Runs the method on a new thread, in the caller's context. The thread ends at the method's first await.</summary>
    public static async Task RunAsync(TimeProvider clock, Func<Task> method)
    {
        Task? call = null;
        // A simulation has only one thread.
        if (Scheduler.FromTimeProvider(clock) is ThreadScheduler scheduler)
            await scheduler.RunAsync(Start).InPlace();
        else
            call = method();
        await call!.ConfigureAwait(false);

        Task Start()
        {
            call = method();
            return Task.CompletedTask;
        }
    }
}
