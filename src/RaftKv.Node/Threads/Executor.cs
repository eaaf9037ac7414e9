using System.Runtime.CompilerServices;

namespace RaftKv.Node.Threads;

/// <summary>Runs jobs that may block, apart from the process's thread pool.</summary>
/// <remarks>
/// A work queue schedules itself at most once at a time. Any other source of jobs must limit its backlog by checking <see cref="QueueLength"/>.
/// </remarks>
internal abstract class Executor
{
    /// <summary>Creates an executor.</summary>
    /// <param name="hasSyncContext">Whether a job that awaits with <c>OnExecutor()</c> resumes on this executor.</param>
    protected Executor(bool hasSyncContext) => SyncContext = hasSyncContext ? new ExecutorSynchronizationContext(this) : null;

    /// <summary>The approximate number of jobs that wait to run.</summary>
    public abstract int QueueLength { get; }

    /// <summary>The synchronization context that jobs must run in, or null if this executor does not provide one.</summary>
    protected SynchronizationContext? SyncContext { get; }

    public void Enqueue(IPoolWorkItem work) => Enqueue(ToJob(work));

    /// <summary>Queues one of several jobs. It may wait until <see cref="WakeThreads"/> is called, so that a thread is woken only once.</summary>
    public void EnqueueWithoutWaking(IPoolWorkItem work) => EnqueueWithoutWaking(ToJob(work));

    /// <summary>Starts the jobs of <see cref="EnqueueWithoutWaking(IPoolWorkItem)"/>.</summary>
    public virtual void WakeThreads()
    {
        // Those jobs have been started already, unless an executor overrides both methods.
    }

    public void Enqueue(Action work) => Enqueue(new Job(static work => ((Action)work!)(), work));

    /// <summary>Starts a job that resumes on this executor after each <c>await</c>, and completes with it.</summary>
    public Task RunAsync(Func<Task> job) => RunAsync(async () =>
    {
        await job().OnExecutor();
        return true;
    });

    /// <inheritdoc cref="RunAsync"/>
    public Task<T> RunAsync<T>(Func<Task<T>> job)
    {
        Invariant.Check(SyncContext is not null);
        TaskCompletionSource<T> completion = new();
        Enqueue(() => _ = RunAndCompleteAsync(job, completion));
        return completion.Task;
    }

    /// <summary>Pauses a job without holding a thread. If it is awaited in place (see InPlaceAwait), the job resumes on this executor.</summary>
    /// <param name="duration">How long to pause.</param>
    /// <param name="clock">The clock.</param>
    /// <param name="stoppingToken">Ends the pause early, without an exception.</param>
    public async ValueTask PauseAsync(TimeSpan duration, TimeProvider clock, CancellationToken stoppingToken)
    {
        await InterruptibleDelay.WaitAsync(duration, clock, stoppingToken).InPlace();
        await new SwitchToExecutorAwaiter(this);
    }

    /// <summary>
    /// Called after a flush. A real thread has already blocked in the flush, but a simulated job cannot block, so its time passes here.
    /// </summary>
    public virtual ValueTask WaitForSimulatedFlushAsync(long bytes) => ValueTask.CompletedTask;

    /// <summary>Called with every tick, so that the executor can add a thread if all of its threads are blocked.</summary>
    public abstract void AddThreadIfBlocked();

    /// <summary>Ends the threads once no job is left, and completes when they have ended.</summary>
    public abstract Task StopAsync();

    protected abstract void Enqueue(Job job);

    protected virtual void EnqueueWithoutWaking(Job job) => Enqueue(job);

    private static Job ToJob(IPoolWorkItem work) => new(static work => ((IPoolWorkItem)work!).Run(), work);

    private static async Task RunAndCompleteAsync<T>(Func<Task<T>> job, TaskCompletionSource<T> completion)
    {
        try
        {
            completion.SetResult(await job().OnExecutor());
        }
        catch (Exception e)
        {
            completion.SetException(e);
        }
    }

    protected readonly struct Job(SendOrPostCallback work, object? state)
    {
        public void Run() => work(state);
    }

    private readonly struct SwitchToExecutorAwaiter(Executor executor) : INotifyCompletion
    {
        public bool IsCompleted => false;

        public SwitchToExecutorAwaiter GetAwaiter() => this;

        public void OnCompleted(Action continuation) => executor.Enqueue(continuation);

        public void GetResult()
        {
            // There is no result: the await only switches threads.
        }
    }

    // Like DedicatedThreadContext, it keeps the application's continuations off the thread.
    private sealed class ExecutorSynchronizationContext(Executor executor) : LibrarySynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => executor.Enqueue(new Job(d, state));

        public override SynchronizationContext CreateCopy() => this;
    }
}
