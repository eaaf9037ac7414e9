namespace RaftKv.Node.Threads;

/// <summary>Runs long jobs, such as backups and erasures. They block on I/O, so each gets a dedicated thread outside the thread pool.</summary>
internal sealed class BlockingJobRunner(TimeProvider clock)
{
    public TimeProvider Clock => clock;

    public Scheduler Scheduler { get; } = Scheduler.FromTimeProvider(clock);

    public Task Run(Func<Task> job) => Scheduler.RunAsync(job);

    /// <summary>Blocks the job's thread until the task completes. The token cancels the wait even if the task ignores it.</summary>
    public InPlaceAwait.Awaitable Wait(Task task, CancellationToken cancellationToken = default)
    {
        task = task.ToLibrary();
        Scheduler.BlockUntilCompleted(task, cancellationToken);
        return task.OrCanceled(cancellationToken).InPlace();
    }

    /// <inheritdoc cref="Wait(Task, CancellationToken)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(Task<T> task, CancellationToken cancellationToken = default)
    {
        task = task.ToLibrary();
        Scheduler.BlockUntilCompleted(task, cancellationToken);
        return task.OrCanceled(cancellationToken).InPlace();
    }

    /// <summary>Blocks the job's thread until a request to the node completes. The request has its own timeout.</summary>
    public InPlaceAwait.Awaitable Wait(ValueTask request) => Wait(request.AsTaskInPlace());

    /// <inheritdoc cref="Wait(ValueTask)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(ValueTask<T> request) => Wait(request.AsTaskInPlace());

    /// <summary>Delays the job's thread.</summary>
    public InPlaceAwait.Awaitable Pause(TimeSpan duration, CancellationToken cancellationToken) => Wait(Delay(duration), cancellationToken);

    /// <summary>Sleeps, for callers that cannot await.</summary>
    public void Sleep(TimeSpan duration, CancellationToken cancellationToken) => Scheduler.BlockUntilCompleted(Delay(duration), cancellationToken);

    // Uses the scheduler's clock. The member's clock may be a fake that an application's test never advances.
    private Task Delay(TimeSpan duration) => InPlaceTask.Delay(duration, Scheduler);
}
