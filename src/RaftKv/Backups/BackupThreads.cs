using RaftKv.Node.Threads;

namespace RaftKv.Backups;

/// <summary>
/// Runs backup jobs. They wait for disks and targets, so each job has its own thread, blocks on it, and never needs the thread pool.
/// </summary>
internal sealed class BackupThreads(TimeProvider time)
{
    public TimeProvider Time => time;

    public Scheduler Scheduler { get; } = Scheduler.Of(time);

    public Task Run(Func<Task> job) => Scheduler.RunAsync(job);

    /// <summary>Waits on a job's thread. The token ends the wait even if the task ignores it.</summary>
    public InPlaceAwait.Awaitable Wait(Task task, CancellationToken cancellationToken = default)
    {
        Scheduler.Block(task, cancellationToken);
        return task.WaitAsync(cancellationToken).InPlace();
    }

    /// <inheritdoc cref="Wait(Task, CancellationToken)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(Task<T> task, CancellationToken cancellationToken = default)
    {
        Scheduler.Block(task, cancellationToken);
        return task.WaitAsync(cancellationToken).InPlace();
    }

    /// <summary>Waits on a job's thread for a request to the member, which has its own deadline.</summary>
    public InPlaceAwait.Awaitable Wait(ValueTask request) => Wait(AwaitAsync(request));

    /// <inheritdoc cref="Wait(ValueTask)"/>
    public InPlaceAwait.Awaitable<T> Wait<T>(ValueTask<T> request) => Wait(AwaitAsync(request));

    /// <summary>Lets time pass on a job's thread.</summary>
    public InPlaceAwait.Awaitable Pause(TimeSpan length, CancellationToken cancellationToken) => Wait(Delay(length), cancellationToken);

    /// <summary>Gives up the processor for a time, from code that cannot await.</summary>
    public void Rest(TimeSpan length, CancellationToken cancellationToken) => Scheduler.Block(Delay(length), cancellationToken);

    private static async Task AwaitAsync(ValueTask request) => await request.InPlace();

    private static async Task<T> AwaitAsync<T>(ValueTask<T> request) => await request.InPlace();

    // Not by the member's clock, which an application's test may never advance.
    private Task Delay(TimeSpan length) => Task.Delay(length, Scheduler, CancellationToken.None);
}
