namespace RaftKv.Node.Threads;

/// <summary>Waits for time to pass.</summary>
internal static class Pause
{
    /// <summary>Completes after a delay, or immediately on cancellation. Never throws.</summary>
    public static async ValueTask ForAsync(TimeSpan length, TimeProvider time, CancellationToken stopping)
    {
        TaskCompletionSource over = new();
        using ITimer timer = time.CreateTimer(End, over, length, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration stopped = stopping.UnsafeRegister(End, over);
        await over.Task.InPlace();
    }

    /// <summary>The blocking variant, for threads that may block.</summary>
    public static void For(TimeSpan length, TimeProvider time, CancellationToken stopping) =>
        ForAsync(length, time, stopping).AsTask().Wait(CancellationToken.None);

    // Mark the thread, because a custom time provider's timers and token cancellations can run on any thread.
    private static void End(object? over)
    {
        using OwnThread.Scope stay = OwnThread.Enter();
        ((TaskCompletionSource)over!).TrySetResult();
    }
}
