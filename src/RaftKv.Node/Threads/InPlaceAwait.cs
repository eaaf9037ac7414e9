using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>
/// Awaits without the .NET thread pool: the continuation runs inline on the completing thread. Use it for the library's short steps between a request
/// and its caller, so that the caller gets its result even if the pool is starved.
/// </summary>
/// <remarks><see cref="ApplicationBoundary"/> keeps the application's continuations off that thread.</remarks>
internal static class InPlaceAwait
{
    public static Awaitable InPlace(this ValueTask task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable<T> InPlace<T>(this ValueTask<T> task) => new(task.ConfigureAwait(true).GetAwaiter());

    public static Awaitable InPlace(this Task task) => new ValueTask(task.ToLibrary()).InPlace();

    public static Awaitable<T> InPlace<T>(this Task<T> task) => new ValueTask<T>(task.ToLibrary()).InPlace();

    /// <summary>Like <see cref="ValueTask.AsTask"/>, which is treated as application code, but the task completes without a thread switch.</summary>
    public static async Task AsTaskInPlace(this ValueTask task) => await task.InPlace();

    /// <inheritdoc cref="AsTaskInPlace(ValueTask)"/>
    public static async Task<T> AsTaskInPlace<T>(this ValueTask<T> task) => await task.InPlace();

    /// <summary>The awaiter that <c>await</c> uses.</summary>
    internal readonly struct Awaitable(ConfiguredValueTaskAwaitable.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable GetAwaiter() => this;

        public void GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => InlineContinuationContext.Register(awaiter, continuation);
    }

    /// <inheritdoc cref="Awaitable"/>
    internal readonly struct Awaitable<T>(ConfiguredValueTaskAwaitable<T>.ConfiguredValueTaskAwaiter awaiter) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => awaiter.IsCompleted;

        public Awaitable<T> GetAwaiter() => this;

        public T GetResult() => awaiter.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => InlineContinuationContext.Register(awaiter, continuation);
    }
}
