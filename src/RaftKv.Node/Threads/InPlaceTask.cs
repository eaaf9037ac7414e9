namespace RaftKv;

#pragma warning disable RS0030 // These methods replace the banned ones.

/// <summary>Delays and combines tasks without the thread pool and the callback threads, which the application can block.</summary>
/// <remarks>Each method waits for the library's own task if it is given the application's copy; see <see cref="ApplicationBoundary"/>.</remarks>
internal static class InPlaceTask
{
    /// <summary>Completes on the clock's thread. To end the wait early, add <see cref="OrCanceled"/>, which leaves the timer running.</summary>
    public static Task Delay(TimeSpan duration, TimeProvider clock) => Task.Delay(duration, clock, CancellationToken.None);

    /// <summary>A delay whose cancellation releases the timer. The runtime then continues on the thread pool.</summary>
    public static Task DelayCanceledOnPool(TimeSpan duration, TimeProvider clock, CancellationToken cancellationToken) =>
        Task.Delay(duration, clock, cancellationToken);

    /// <summary>Ends the wait when the token is canceled. The task itself continues.</summary>
    public static Task OrCanceled(this Task task, CancellationToken cancellationToken) => task.ToLibrary().WaitAsync(cancellationToken);

    /// <inheritdoc cref="OrCanceled(Task, CancellationToken)"/>
    public static Task<T> OrCanceled<T>(this Task<T> task, CancellationToken cancellationToken) => task.ToLibrary().WaitAsync(cancellationToken);

    /// <summary>Ends the wait with a <see cref="TimeoutException"/>, or when the token is canceled. The task itself continues.</summary>
    public static Task OrTimedOut(this Task task, TimeSpan timeout, TimeProvider clock, CancellationToken cancellationToken = default) =>
        task.ToLibrary().WaitAsync(timeout, clock, cancellationToken);

    /// <inheritdoc cref="OrTimedOut(Task, TimeSpan, TimeProvider, CancellationToken)"/>
    public static Task<T> OrTimedOut<T>(this Task<T> task, TimeSpan timeout, TimeProvider clock, CancellationToken cancellationToken = default) =>
        task.ToLibrary().WaitAsync(timeout, clock, cancellationToken);

    /// <summary>Waits for a task without throwing or observing its exception. The result is the ended task.</summary>
    public static Task<Task> WhenEnded(this Task task) => Task.WhenAny(task.ToLibrary());

    /// <summary>Waits for the first task to end, without throwing. Identify the result with <see cref="Is"/>.</summary>
    public static Task<Task> WhenAny(Task first, Task second) => Task.WhenAny(first.ToLibrary(), second.ToLibrary());

    /// <inheritdoc cref="WhenAny(Task, Task)"/>
    public static Task<Task<T>> WhenAny<T>(Task<T> first, Task<T> second) => Task.WhenAny(first.ToLibrary(), second.ToLibrary());

    /// <inheritdoc cref="WhenAny(Task, Task)"/>
    public static Task<Task> WhenAny(Task first, Task second, Task third) => Task.WhenAny(first.ToLibrary(), second.ToLibrary(), third.ToLibrary());

    /// <inheritdoc cref="WhenAny(Task, Task)"/>
    public static Task<Task> WhenAny(IEnumerable<Task> tasks)
    {
        Task[] ownTasks = [.. tasks];
        for (int index = 0; index < ownTasks.Length; index++)
            ownTasks[index] = ownTasks[index].ToLibrary();
        return Task.WhenAny(ownTasks);
    }

    /// <summary>Whether the result of a wait for several tasks is the given task, or the library's task behind it.</summary>
    public static bool Is(this Task endedTask, Task task) => endedTask == task.ToLibrary();
}
