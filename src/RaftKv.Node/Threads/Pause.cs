namespace RaftKv.Node.Threads;

/// <summary>Waits for time to pass.</summary>
internal static class Pause
{
    /// <summary>Completes after a delay, or immediately on cancellation. Never throws.</summary>
    public static async ValueTask ForAsync(TimeSpan duration, TimeProvider time, CancellationToken stopping)
    {
        TaskCompletionSource completion = new();
        using ITimer timer = time.CreateTimer(End, completion, duration, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration stopped = stopping.UnsafeRegister(End, completion);
        await completion.Task.InPlace();
    }

    /// <summary>The blocking variant, for threads that may block.</summary>
    public static void For(TimeSpan duration, TimeProvider time, CancellationToken stopping) =>
        ForAsync(duration, time, stopping).AsTask().Wait(CancellationToken.None);

    // Mark the thread, because a custom time provider's timers and token cancellations can run on any thread.
    private static void End(object? completion)
    {
        using DedicatedThread.Scope scope = DedicatedThread.Enter();
        ((TaskCompletionSource)completion!).TrySetResult();
    }
}
