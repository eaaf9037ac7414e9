using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// An asynchronous lock that is granted in the order of the requests. <see cref="SemaphoreSlim"/> would resume waiters on the thread pool, whatever
/// the scheduler is.
/// </summary>
internal sealed class AsyncMutex(Scheduler scheduler)
{
    // Completes when every earlier caller has released the lock or stopped waiting.
    private Task _earlierCallersReleased = Task.CompletedTask;

    /// <summary>Waits for the lock. Dispose of the result to release it.</summary>
    public async Task<IDisposable> AcquireAsync(CancellationToken cancellationToken)
    {
        Releaser releaser = new(scheduler);
        Task previousRelease = Interlocked.Exchange(ref _earlierCallersReleased, releaser.Task);
        try
        {
            await previousRelease.WaitAsync(cancellationToken).ConfigureAwait(false);
            return releaser;
        }
        catch (OperationCanceledException)
        {
            _ = ReleaseAfterAsync(previousRelease, releaser);
            throw;
        }
    }

    private static async Task ReleaseAfterAsync(Task previousRelease, Releaser releaser)
    {
        await previousRelease.ConfigureAwait(false);
        releaser.Dispose();
    }

    private sealed class Releaser(Scheduler scheduler) : TaskCompletionSource, IDisposable
    {
        public void Dispose() => scheduler.Post(() => TrySetResult());
    }
}
