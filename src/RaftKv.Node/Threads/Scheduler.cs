namespace RaftKv.Node.Threads;

/// <summary>
/// The runtime's only source of threads, time and random numbers. <see cref="ThreadScheduler"/> takes them from the operating system. The simulator
/// derives them from its seed, and so runs the production code deterministically on one thread.
/// </summary>
/// <remarks>A scheduler is a <see cref="TimeProvider"/>, so it reaches every component that is given the member's clock.</remarks>
internal abstract class Scheduler : TimeProvider
{
    /// <summary>How many jobs can run in parallel.</summary>
    public abstract int ProcessorCount { get; }

    /// <summary>The synchronization context that <see cref="MarkAsLibraryThread"/> sets.</summary>
    protected abstract SynchronizationContext? ThreadMarkerContext { get; }

    /// <summary>Returns the scheduler behind a clock. For a clock that the application provides, that is the scheduler with real threads.</summary>
    public static Scheduler FromTimeProvider(TimeProvider clock) => clock switch
    {
        Scheduler scheduler => scheduler,
        ExceptionCatchingTimeProvider wrapper => FromTimeProvider(wrapper.InnerClock),
        _ => ThreadScheduler.Instance,
    };

    /// <summary>Runs application code immediately, unless the library needs the current thread.</summary>
    public static void RunOffLibraryThread(ApplicationCodeKind kind, Action code)
    {
        if (DedicatedThreadContext.Owner is { } owner)
            owner.RunApplicationCode(kind, code);
        else
            code();
    }

    /// <summary>Queues code that may block. It runs even if the thread pool is starved, or if its member has stopped.</summary>
    public abstract void RunApplicationCode(ApplicationCodeKind kind, Action code);

    /// <summary>Creates the executor for one kind of a member's work.</summary>
    /// <param name="kind">The kind of work.</param>
    /// <param name="ownerName">The member, for the names of threads.</param>
    /// <param name="onError">Receives what a job throws.</param>
    public abstract Executor CreateExecutor(ExecutorKind kind, string ownerName, Action<Exception> onError);

    /// <summary>Starts a long job that may call <see cref="BlockUntilCompleted"/>.</summary>
    public abstract Task RunAsync(Func<Task> job);

    /// <summary>
    /// Blocks the calling thread until a task has ended, so that the caller continues on the same thread. A scheduler with only one thread returns
    /// immediately, so a caller that needs the result must still await the task.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled. The task's own exception is not thrown.</exception>
    public abstract void BlockUntilCompleted(Task task, CancellationToken cancellationToken = default);

    /// <summary>Queues a short job that belongs to no member, without the caller's execution context.</summary>
    public abstract void Post(Action job);

    /// <summary>Returns a random number that is unique in practice, for identities, sessions and seeds.</summary>
    public abstract long NextRandom();

    /// <summary>
    /// Keeps the application's continuations off the calling thread until the result is disposed of; see <see cref="DedicatedThreadContext"/>.
    /// </summary>
    public DedicatedThreadContext.SynchronizationContextScope MarkAsLibraryThread() => new(ThreadMarkerContext, this);
}
