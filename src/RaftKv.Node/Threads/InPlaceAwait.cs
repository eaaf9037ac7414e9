using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// Awaits without the .NET thread pool: the continuation runs inline on the completing thread. Use it for the library's short steps between a request
/// and its caller, so that the caller gets its result even if the pool is starved.
/// </summary>
/// <remarks>
/// Application code never runs there. A thread that completes requests has its own synchronization context, so the runtime queues a plain
/// <c>await</c> continuation to the pool instead of inlining it.
/// </remarks>
internal static class InPlaceAwait
{
    public static Awaitable InPlace(this ValueTask task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable<T> InPlace<T>(this ValueTask<T> task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable InPlace(this Task task) => new ValueTask(task).InPlace();

    public static Awaitable<T> InPlace<T>(this Task<T> task) => new ValueTask<T>(task).InPlace();

    // The awaiter captures the current synchronization context, so install one that runs the continuation inline.
    private static void RegisterContinuation<TAwaiter>(in TAwaiter awaiter, Action continuation)
        where TAwaiter : struct, ICriticalNotifyCompletion
    {
        SynchronizationContext? previousContext = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(InlineSynchronizationContext.Instance);
        try
        {
            awaiter.UnsafeOnCompleted(continuation);
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(previousContext);
        }
    }

    /// <summary>The awaiter that <c>await</c> uses.</summary>
    internal readonly struct Awaitable(ConfiguredValueTaskAwaitable.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable GetAwaiter() => this;

        public void GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => RegisterContinuation(awaiter, continuation);
    }

    /// <inheritdoc cref="Awaitable"/>
    internal readonly struct Awaitable<T>(ConfiguredValueTaskAwaitable<T>.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable<T> GetAwaiter() => this;

        public T GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => RegisterContinuation(awaiter, continuation);
    }

    private sealed class InlineSynchronizationContext : SynchronizationContext
    {
        public static InlineSynchronizationContext Instance { get; } = new();

        public override void Post(SendOrPostCallback d, object? state) => d(state);
    }
}
