using System.Threading.Tasks.Sources;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>Makes a task of the library safe to return to the application, whose continuations must not run on the library's threads.</summary>
/// <remarks>
/// A <see cref="Task"/> runs a synchronous continuation on whichever thread completes it, so the application gets a copy that completes through
/// <see cref="Scheduler.RunApplicationCode"/>. A <see cref="ValueTask"/> reveals its continuation, so <see cref="ReusableTaskSource{T}"/> switches
/// threads only for those that need it. An <c>async</c> method uses <see cref="ApplicationTaskBuilder"/> or its relatives, which call this class.
/// </remarks>
internal static class ApplicationBoundary
{
    public static ValueTask ToApplication(this ValueTask task) => task.IsCompleted ? task : new(new TaskAdapter<bool>(task.AsTask()), 0);

    public static ValueTask<T> ToApplication<T>(this ValueTask<T> task) => task.IsCompleted ? task : new(new TaskAdapter<T>(task.AsTask()), 0);

    public static Task ToApplication(this Task task)
    {
        if (task.IsCompleted || task.AsyncState is TaskLink)
            return task;
        TaskLink link = new(task);
        TaskCompletionSource copy = new(link);
        link.Start(copy.Task, () => copy.TrySetFromTask(task));
        return copy.Task;
    }

    public static Task<T> ToApplication<T>(this Task<T> task)
    {
        if (task.IsCompleted || task.AsyncState is TaskLink)
            return task;
        TaskLink link = new(task);
        TaskCompletionSource<T> copy = new(link);
        link.Start(copy.Task, () => copy.TrySetFromTask(task));
        return copy.Task;
    }

    /// <summary>Returns the library's own task behind a copy. Waiting for it costs no thread switch, and no application code can delay it.</summary>
    public static TTask ToLibrary<TTask>(this TTask task)
        where TTask : Task => task.AsyncState is TaskLink link ? (TTask)link.TakeOrigin() : task;

    /// <summary>Keeps a copy that the application never awaits from raising <see cref="TaskScheduler.UnobservedTaskException"/>.</summary>
    public static void MarkFailureAsObserved(this Task copy) => (copy.AsyncState as TaskLink)?.TakeOrigin();

    /// <summary>For a property that always returns the same copy. Whoever has seen the origin's effects then also finds the copy complete.</summary>
    public static TTask WithCurrentStatus<TTask>(this TTask task)
        where TTask : Task
    {
        if (!task.IsCompleted && DedicatedThreadContext.Owner is null)
            (task.AsyncState as TaskLink)?.CompleteIfOriginHas();
        return task;
    }

    private sealed class TaskLink(Task origin)
    {
        private Task _copy = null!;
        private Action _completeCopy = null!;
        private volatile bool _isOriginTaken;

        public void Start(Task copy, Action completeCopy)
        {
            _copy = copy;
            _completeCopy = completeCopy;
            origin.InPlace().UnsafeOnCompleted(() => Scheduler.RunOffLibraryThread(ApplicationCodeKind.Continuation, Complete));
        }

        public Task TakeOrigin()
        {
            _isOriginTaken = true;
            ObserveUnusedCopy();
            return origin;
        }

        public void CompleteIfOriginHas()
        {
            if (!origin.IsCompleted)
                return;
            using DedicatedThreadContext.SynchronizationContextScope scope = DedicatedThreadContext.SendAwaitersToThreadPool();
            Complete();
        }

        private void Complete()
        {
            _completeCopy();
            ObserveUnusedCopy();
        }

        // The runtime would otherwise report an exception as unobserved that the library has handled.
        private void ObserveUnusedCopy()
        {
            if (_isOriginTaken)
                _ = _copy.Exception;
        }
    }

    // It is not pooled, so the value task can be awaited several times, like the task behind it.
    private sealed class TaskAdapter<T>(Task task) : IValueTaskSource<T>, IValueTaskSource
    {
        public ValueTaskSourceStatus GetStatus(short token) => task.Status switch
        {
            TaskStatus.RanToCompletion => ValueTaskSourceStatus.Succeeded,
            TaskStatus.Canceled => ValueTaskSourceStatus.Canceled,
            TaskStatus.Faulted => ValueTaskSourceStatus.Faulted,
            _ => ValueTaskSourceStatus.Pending,
        };

        public T GetResult(short token) => ((Task<T>)task).GetAwaiter().GetResult();

        void IValueTaskSource.GetResult(short token) => task.GetAwaiter().GetResult();

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
        {
            ContinuationRelay<T> relay = new();
            relay.OnCompleted(continuation, state, relay.Version, flags);
            task.InPlace().UnsafeOnCompleted(relay.Continue);
        }
    }

    private sealed class ContinuationRelay<T> : ReusableTaskSource<T>
    {
        public void Continue() => TrySucceed(default!);

        protected override void OnResultConsumed()
        {
            // The result is read from the task.
        }
    }
}
