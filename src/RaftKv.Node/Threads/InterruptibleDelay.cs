namespace RaftKv.Node.Threads;

/// <summary>Waits for time to pass.</summary>
internal static class InterruptibleDelay
{
    /// <summary>Completes after a delay, or immediately on cancellation. Never throws.</summary>
    public static async ValueTask WaitAsync(TimeSpan duration, TimeProvider clock, CancellationToken stoppingToken)
    {
        TaskCompletionSource completion = new();
        using ITimer timer = clock.CreateTimer(Complete, completion, duration, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration registration = stoppingToken.UnsafeRegister(Complete, completion);
        await completion.Task.InPlace();
    }

    /// <summary>The blocking variant, for threads that may block.</summary>
    public static void Wait(TimeSpan duration, TimeProvider clock, CancellationToken stoppingToken) =>
        WaitAsync(duration, clock, stoppingToken).AsTaskInPlace().Wait(CancellationToken.None);

    // Mark the thread, because a custom time provider's timers and token cancellations can run on any thread.
    private static void Complete(object? completion)
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = DedicatedThreadContext.SendAwaitersToThreadPool();
        ((TaskCompletionSource)completion!).TrySetResult();
    }
}
