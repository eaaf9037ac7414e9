namespace RaftKv.Backups;

/// <summary>
/// Runs backup jobs. They wait for disks and targets, so each job has its own thread, blocks on it, and never needs the thread pool. In a
/// simulation the same code runs on the only thread and awaits instead.
/// </summary>
internal sealed class BackupThreads(KeyValueStateMachine machine, TimeProvider time)
{
    public TimeProvider Time => time;

    public bool IsSimulated { get; } = machine.Waiting == TaskCreationOptions.None;

    public Task Run(Func<Task> job) => IsSimulated
        ? RunLaterAsync(job)
        : Task.Factory.StartNew(() => job().GetAwaiter().GetResult(), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Waits on a job's thread. The token ends the wait even if the task ignores it.</summary>
    public InPlaceAwait.Awaitable Wait(Task task, CancellationToken cancellationToken = default) => Blocked(task, cancellationToken).InPlace();

    /// <inheritdoc cref="Wait(Task, CancellationToken)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(Task<T> task, CancellationToken cancellationToken = default) =>
        ResultAsync(task, cancellationToken).InPlace();

    /// <summary>Waits on a job's thread for a request to the member, which has its own deadline.</summary>
    public InPlaceAwait.Awaitable Wait(ValueTask request) => Wait(AwaitAsync(request));

    /// <inheritdoc cref="Wait(ValueTask)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(ValueTask<T> request) => Wait(AwaitAsync(request));

    /// <summary>Lets time pass on a job's thread.</summary>
    public InPlaceAwait.Awaitable Pause(TimeSpan length, CancellationToken cancellationToken)
    {
        if (IsSimulated)
            return Wait(Task.Delay(length, time, CancellationToken.None), cancellationToken);
        cancellationToken.WaitHandle.WaitOne(length);
        cancellationToken.ThrowIfCancellationRequested();
        return Task.CompletedTask.InPlace();
    }

    private static async Task AwaitAsync(ValueTask request) => await request.InPlace();

    private static async Task<T> AwaitAsync<T>(ValueTask<T> request) => await request.InPlace();

    private async Task<T> ResultAsync<T>(Task<T> task, CancellationToken cancellationToken)
    {
        await Blocked(task, cancellationToken).InPlace();
        return await task.InPlace();
    }

    private Task Blocked(Task task, CancellationToken cancellationToken)
    {
        if (IsSimulated)
            return task.WaitAsync(cancellationToken);
        Task.WaitAny([task], cancellationToken);
        return task;
    }

    private async Task RunLaterAsync(Func<Task> job)
    {
        await Pause(TimeSpan.FromMilliseconds(1), default);
        await job().InPlace();
    }
}
