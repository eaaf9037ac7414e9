using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// Awaits without the process's thread pool: what follows runs at once, on the thread that completes what is awaited. For the library's own
/// short steps between a request and its caller, who gets his answer then even while the pool is held up.
/// </summary>
/// <remarks>
/// The caller's own code never runs there. A thread that completes requests shows a synchronization context of its own, and the runtime
/// does not continue a plain <c>await</c> on such a thread: it hands it to the pool.
/// </remarks>
internal static class InPlaceAwait
{
    public static Awaitable InPlace(this ValueTask task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable<T> InPlace<T>(this ValueTask<T> task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable InPlace(this Task task) => new ValueTask(task).InPlace();

    public static Awaitable<T> InPlace<T>(this Task<T> task) => new ValueTask<T>(task).InPlace();

    // The awaiter takes the context that it finds for the one to continue on.
    private static void Continue<TAwaiter>(in TAwaiter awaiter, Action continuation)
        where TAwaiter : struct, ICriticalNotifyCompletion
    {
        SynchronizationContext? present = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(Here.Instance);
        try
        {
            awaiter.UnsafeOnCompleted(continuation);
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(present);
        }
    }

    /// <summary>What <c>await</c> asks for.</summary>
    internal readonly struct Awaitable(ConfiguredValueTaskAwaitable.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable GetAwaiter() => this;

        public void GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => Continue(awaiter, continuation);
    }

    /// <inheritdoc cref="Awaitable"/>
    internal readonly struct Awaitable<T>(ConfiguredValueTaskAwaitable<T>.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable<T> GetAwaiter() => this;

        public T GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => Continue(awaiter, continuation);
    }

    private sealed class Here : SynchronizationContext
    {
        public static Here Instance { get; } = new();

        public override void Post(SendOrPostCallback d, object? state) => d(state);
    }
}
